package sdkcall

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A decoder finds out whether a client can read metadata only in the encoded form that it writes.
type decoder struct {
	asking sync.Mutex
	plain  atomic.Pointer[reading] // how the client has last read plain values; nil until it has
	busy   atomic.Bool             // a question has waited in vain, so no later write waits for one
}

// A reading is what a client makes of stored metadata.
type reading int

const (
	readsOurs reading = iota
	readsOther
	readFails
)

// needsEncoding reports whether client can read the metadata of p only as it is in the headers sent. Other
// clients can't read encoded values, so those are a last resort. Its only error is a *stoppedError.
func (d *decoder) needsEncoding(ctx context.Context, client s3.HeadObjectAPIClient, p protected, sent http.Header) (bool, error) {
	encoded := make(http.Header)
	for name, values := range sent {
		if name = http.CanonicalHeaderKey(name); strings.HasPrefix(name, metadataHeader) {
			encoded[name] = append(encoded[name], values...)
		}
	}
	plain := encoded.Clone()
	for name, value := range p.metadata {
		plain.Set(metadataHeader+name, value)
	}
	needs, err := d.askDuringWrite(ctx, func(ctx context.Context) (bool, error) {
		if r, err := d.readPlain(ctx, client, p, plain); err != nil || r == readsOurs {
			return false, err
		}
		r, err := p.readBack(ctx, client, encoded)
		return r == readsOurs, err
	})
	if err == nil {
		return needs, nil
	}
	if r := d.plain.Load(); r != nil {
		return *r != readsOurs && !p.hasOtherRecord(encoded), nil
	}
	return false, &stoppedError{err, func(ctx context.Context) { _, _ = d.readPlain(ctx, client, p, plain) }}
}

func (d *decoder) askDuringWrite(ctx context.Context, question func(context.Context) (bool, error)) (bool, error) {
	if d.busy.Load() {
		return false, errBusy
	}
	answer, err := ask(ctx, question)
	if errors.Is(err, errBusy) {
		d.busy.Store(true)
	}
	return answer, err
}

// readPlain returns how client reads the metadata of p if that is not encoded. It lets such a read fail only once,
// because a circuit breaker would count each failure.
func (d *decoder) readPlain(ctx context.Context, client s3.HeadObjectAPIClient, p protected, plain http.Header) (reading, error) {
	d.asking.Lock()
	defer d.asking.Unlock()
	if r := d.plain.Load(); r != nil && *r == readFails {
		return readFails, nil
	}
	r, err := p.readBack(ctx, client, plain)
	if errors.Is(err, errIgnored) {
		r = readsOurs // as most clients do
	} else if err != nil {
		return r, err
	}
	d.plain.Store(&r)
	return r, nil
}

// hasOtherRecord reports whether h has a fence record other than that of p, in plain or in a common encoding.
func (p *protected) hasOtherRecord(h http.Header) bool {
	sent := h.Get(metadataHeader + rules.RecordKey)
	fromHex, _ := hex.DecodeString(sent)
	fromBase64, _ := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(sent))
	for _, record := range []string{sent, string(fromHex), string(fromBase64)} {
		if strings.HasPrefix(record, "r1:") {
			return !strings.HasPrefix(record, p.metadata[rules.RecordKey]) // a client may append a signature
		}
	}
	return false
}

var errIgnored = errors.New("the client ignores the options of a call")

// readBack returns how client would read an object with the headers stored, compared with the metadata of p. It passes
// a made-up response through the client, and sends no request. It fails if the client does not take that response.
func (p *protected) readBack(ctx context.Context, client s3.HeadObjectAPIClient, stored http.Header) (reading, error) {
	if err := ctx.Err(); err != nil {
		return readFails, err
	}
	var responded atomic.Bool
	out, err := client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new(p.bucket), Key: new(p.key)}, func(o *s3.Options) {
		o.Retryer = aws.NopRetryer{}
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			responded.Store(true)
			// A client may rely on these fields. The empty ETag keeps a Store from taking a cached copy for an object.
			h := http.Header{"Etag": {""}, "Content-Length": {"0"}, "Last-Modified": {time.Unix(0, 0).UTC().Format(http.TimeFormat)}}
			maps.Copy(h, stored)
			return &http.Response{StatusCode: http.StatusOK, Header: h, Body: http.NoBody, Request: r}, nil
		})
	})
	switch {
	case ctx.Err() != nil:
		return readFails, ctx.Err()
	case !responded.Load() && (err == nil || errors.As(err, new(*smithyhttp.ResponseError))):
		return readFails, errIgnored
	case !responded.Load():
		return readFails, err
	case err != nil:
		return readFails, nil //nolint:nilerr // the client's failure is the answer
	}
	for name, value := range p.metadata {
		if stored.Get(metadataHeader+name) != "" && out.Metadata[name] != value {
			return readsOther, nil
		}
	}
	return readsOurs, nil
}

// A clientOf is the client with these options. Most calls never need it, so it is created on use.
type clientOf s3.Options

// HeadObject implements s3.HeadObjectAPIClient.
func (c clientOf) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return s3.New(s3.Options(c)).HeadObject(ctx, in, opts...)
}
