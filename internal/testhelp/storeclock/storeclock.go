// Package storeclock has a relay that lets minutes pass on MinIO's clock in an instant.
//
// s3fence counts all time limits from the store's Date header. The relay adds the skipped time to that header, and
// subtracts it from the date of a presigned request, so MinIO itself still enforces each limit. Time is skipped only
// while no request is inside MinIO. To the protocol, a skip is then the same as a pause of every process and of every
// request in flight, which it must tolerate.
//
// The relay signs each request again, so it accepts any access key.
package storeclock

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// Hooks are called for each request, unless they are nil.
type Hooks struct {
	// Before is called before the request is forwarded. It may skip time.
	Before func(r *http.Request)
	// After is called with the response, before the client gets that. It must not skip time.
	After func(r *http.Request, header http.Header, body []byte)
}

// A Clock is a running relay.
type Clock struct {
	// URL is the relay's endpoint.
	URL string

	hooks     Hooks
	minio     *servers.Server
	transport *http.Transport

	// inStore is locked for reading while a request is inside MinIO.
	inStore sync.RWMutex
	skipped time.Duration
}

// Start starts a relay, which ends with the test.
func Start(t testing.TB, minio *servers.Server, hooks Hooks) *Clock {
	c := &Clock{hooks: hooks, minio: minio, transport: &http.Transport{DisableCompression: true}}
	server := loopback.NewServer(http.HandlerFunc(c.serve))
	t.Cleanup(c.transport.CloseIdleConnections)
	t.Cleanup(server.Close)
	c.URL = server.URL
	return c
}

// Skip lets d pass.
func (c *Clock) Skip(d time.Duration) {
	c.inStore.Lock()
	defer c.inStore.Unlock()
	c.skipped += d
}

// serve buffers both bodies, so that a stopped client can't keep a request inside MinIO.
func (c *Clock) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if c.hooks.Before != nil {
		c.hooks.Before(r)
	}
	res, body, err := c.forward(r, body) //nolint:bodyclose // forward closes it
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), res.Header)
	w.WriteHeader(res.StatusCode)
	_, _ = w.Write(body) // the client may be dead
}

// forward finishes a request even if its sender has disconnected.
func (c *Clock) forward(r *http.Request, body []byte) (*http.Response, []byte, error) {
	c.inStore.RLock()
	defer c.inStore.RUnlock()
	out, err := http.NewRequestWithContext(context.WithoutCancel(r.Context()), r.Method, c.minio.URL+r.RequestURI, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	out.Header = r.Header.Clone()
	for _, name := range []string{"Authorization", "X-Amz-Date", "Connection", "Expect", "Content-Length"} {
		out.Header.Del(name)
	}
	if err := c.sign(out); err != nil {
		return nil, nil, err
	}
	res, err := c.transport.RoundTrip(out)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	date, err := http.ParseTime(res.Header.Get("Date"))
	if err != nil {
		return nil, nil, err
	}
	res.Header.Set("Date", date.Add(c.skipped).Format(http.TimeFormat))
	body, err = io.ReadAll(res.Body)
	if err == nil && c.hooks.After != nil {
		c.hooks.After(r, res.Header, body)
	}
	return res, body, err
}

// sign signs r by MinIO's real clock.
func (c *Clock) sign(r *http.Request) error {
	signer := v4.NewSigner(func(o *v4.SignerOptions) {
		o.DisableURIPathEscaping = true
		o.DisableHeaderHoisting = true
	})
	keys := aws.Credentials{AccessKeyID: c.minio.AccessKey, SecretAccessKey: c.minio.SecretKey}
	payload := cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), "UNSIGNED-PAYLOAD")
	query := r.URL.Query()
	if !query.Has("X-Amz-Expires") {
		return signer.SignHTTP(r.Context(), keys, r, payload, "s3", c.minio.Region, time.Now())
	}
	from, err := time.Parse("20060102T150405Z", query.Get("X-Amz-Date"))
	if err != nil {
		return err
	}
	query.Del("X-Amz-Signature")
	query.Del("X-Amz-SignedHeaders")
	r.URL.RawQuery = query.Encode()
	signed, _, err := signer.PresignHTTP(r.Context(), keys, r, payload, "s3", c.minio.Region, from.Add(-c.skipped))
	if err != nil {
		return err
	}
	r.URL, err = url.Parse(signed)
	return err
}
