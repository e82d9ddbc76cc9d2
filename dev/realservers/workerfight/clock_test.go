//go:build unix

package workerfight

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// A storeClock is a relay that lets minutes pass on MinIO's clock in an instant. Without it, each attempt that a kill
// leaves open would block its key for 765 seconds.
//
// Workers count all time limits from the store's Date header. The relay adds the skipped time to that header, and
// subtracts it from the date of a presigned request, so MinIO itself still enforces each limit. Time is skipped only
// while no request is inside MinIO. To the protocol, a skip is then the same as a pause of every process and of every
// request in flight, which it must tolerate.
//
// The relay signs each request again, so it accepts any access key. Each process has its name as its key.
type storeClock struct {
	*fight
	url       string
	minio     *servers.Server
	transport *http.Transport

	// inStore is locked for reading while a request is inside MinIO.
	inStore sync.RWMutex
	skipped time.Duration

	mu  sync.Mutex
	rng *rand.Rand
}

// pastEveryAttempt is longer than an open attempt blocks its key.
const pastEveryAttempt = 800 * time.Second

func (f *fight) newStoreClock(minio *servers.Server) *storeClock {
	c := &storeClock{fight: f, minio: minio, transport: &http.Transport{DisableCompression: true}, rng: fork(f.rng)}
	server := httptest.NewServer(c)
	f.Cleanup(c.transport.CloseIdleConnections)
	f.Cleanup(server.Close)
	c.url = server.URL
	return c
}

func (c *storeClock) skip(d time.Duration) {
	c.inStore.Lock()
	defer c.inStore.Unlock()
	c.skipped += d
}

// skipSometimes is called for each request of an output, so a slow machine gets no more skips than a fast one. Most
// requests that are held outlive the short skips.
func (c *storeClock) skipSometimes() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rng.IntN(25) == 0 {
		c.skip(oneOf(c.rng, 3*time.Second, 10*time.Second, 20*time.Second, pastEveryAttempt, pastEveryAttempt))
	}
}

// ServeHTTP buffers both bodies, so that a stopped worker can't keep a request inside MinIO.
func (c *storeClock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if strings.Contains(r.URL.Path, "/out/") {
		c.skipSometimes()
	}
	res, body, err := c.forward(r, body) //nolint:bodyclose // forward closes it
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if bytes.Contains(body, []byte("Request has expired")) {
		c.tally.add(expiredRequest)
	}
	maps.Copy(w.Header(), res.Header)
	w.WriteHeader(res.StatusCode)
	_, _ = w.Write(body) // the worker may be dead
}

// forward finishes a request even if its sender has disconnected.
func (c *storeClock) forward(r *http.Request, body []byte) (*http.Response, []byte, error) {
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
	if version := res.Header.Get("X-Amz-Version-Id"); r.Method == http.MethodDelete && version != "" {
		c.journal.addDelete(version, accessKey(r))
	}
	date, err := http.ParseTime(res.Header.Get("Date"))
	if err != nil {
		return nil, nil, err
	}
	res.Header.Set("Date", date.Add(c.skipped).Format(http.TimeFormat))
	body, err = io.ReadAll(res.Body)
	return res, body, err
}

// sign signs r by MinIO's real clock.
func (c *storeClock) sign(r *http.Request) error {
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

// accessKey returns the key with which r is signed, in its query or in its header.
func accessKey(r *http.Request) string {
	_, inHeader, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ := strings.Cut(cmp.Or(r.URL.Query().Get("X-Amz-Credential"), inHeader), "/")
	return key
}
