package sdkcall

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A decoder finds out whether a client can read metadata only in the encoded form that it writes. It asks the
// client only until it knows, because the question can fail, and a circuit breaker would count each failure.
type decoder struct {
	asking sync.Mutex
	strict atomic.Pointer[bool] // nil until it is known
}

// needsEncoding reports whether the metadata of p must stay as it is in the headers sent. Other clients can't read
// encoded values, so those are a last resort.
func (d *decoder) needsEncoding(ctx context.Context, client s3.HeadObjectAPIClient, p protected, sent http.Header) bool {
	record := sent.Get(metadataHeader + rules.RecordKey)
	if isOtherRecord(record, p.metadata[rules.RecordKey]) {
		return false
	}
	if d.strict.Load() == nil {
		encoded := metadataOf(sent)
		ask(ctx, func(ctx context.Context) { d.learn(ctx, client, p, encoded) })
	}
	if strict := d.strict.Load(); strict != nil {
		return *strict
	}
	// A strict client could never read a restored value. Unescaping, however, leaves our values unchanged.
	// A record that has become shorter was replaced, not encoded.
	return !p.isURLEscaped(sent) && len(record) >= len(p.metadata[rules.RecordKey])
}

// learn sets d.strict, unless the client does not pass on the question.
func (d *decoder) learn(ctx context.Context, client s3.HeadObjectAPIClient, p protected, encoded http.Header) {
	d.asking.Lock()
	defer d.asking.Unlock()
	if d.strict.Load() != nil {
		return
	}
	// A made-up key keeps the made-up response out of a cache's entry for the object.
	key := func() string { return p.key + "." + rand.Text() }
	strict, asked := p.readsBack(ctx, client, key(), encoded)
	if !strict { // the encoding may depend on the key
		key = func() string { return p.key }
		strict, asked = p.readsBack(ctx, client, key(), encoded)
	}
	if strict {
		plain := encoded.Clone()
		for name, value := range p.metadata {
			plain.Set(metadataHeader+name, value)
		}
		var lenient bool
		lenient, asked = p.readsBack(ctx, client, key(), plain)
		strict = !lenient
	}
	if asked {
		d.strict.Store(&strict)
	}
}

// isOtherRecord reports whether sent is a fence record other than ours, in plain or in a common encoding. A client
// that encodes values may also copy another object's.
func isOtherRecord(sent, ours string) bool {
	unescaped, _ := url.QueryUnescape(sent)
	decoded, _ := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(sent))
	for _, record := range []string{sent, unescaped, string(decoded)} {
		if strings.HasPrefix(record, "r1:") {
			return !strings.HasPrefix(record, ours) // a client may append a signature
		}
	}
	return false
}

// isURLEscaped reports whether unescaping the metadata in h gives that of p.
func (p *protected) isURLEscaped(h http.Header) bool {
	for name, value := range p.metadata {
		if unescaped, _ := url.QueryUnescape(h.Get(metadataHeader + name)); unescaped != value {
			return false
		}
	}
	return true
}

func metadataOf(h http.Header) http.Header {
	metadata := make(http.Header)
	for name, values := range h {
		if name = http.CanonicalHeaderKey(name); strings.HasPrefix(name, metadataHeader) {
			metadata[name] = append(metadata[name], values...)
		}
	}
	return metadata
}

// readsBack reports whether client would read the metadata of p from an object with the headers stored. It passes
// a made-up response through the client, and sends no request. asked is false if the client did not take that response.
func (p *protected) readsBack(ctx context.Context, client s3.HeadObjectAPIClient, key string, stored http.Header) (reads, asked bool) {
	out, err := client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new(p.bucket), Key: &key}, func(o *s3.Options) {
		o.Retryer = aws.NopRetryer{}
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			asked = true
			return &http.Response{StatusCode: http.StatusOK, Header: stored, Body: http.NoBody, Request: r}, nil
		})
	})
	if err != nil || !asked {
		return false, asked
	}
	for name, value := range p.metadata {
		if stored.Get(metadataHeader+name) != "" && out.Metadata[name] != value {
			return false, true
		}
	}
	return true, true
}

// A clientOf is the client with these options. Most calls never need it, so it is created on use.
type clientOf s3.Options

// HeadObject implements s3.HeadObjectAPIClient.
func (c clientOf) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return s3.New(s3.Options(c)).HeadObject(ctx, in, opts...)
}
