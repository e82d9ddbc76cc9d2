package sdkcall

import (
	"context"
	"encoding/base64"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// needsEncoding reports whether client can read the metadata of p only as it is in the headers sent. Other
// clients can't read encoded values, so those are a last resort.
func (p *protected) needsEncoding(ctx context.Context, client s3.HeadObjectAPIClient, sent http.Header) bool {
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
	return p.protector.ask(ctx, p.isBase64(encoded), func(ctx context.Context) bool {
		return p.readsBack(ctx, client, encoded) && !p.readsBack(ctx, client, plain)
	})
}

// isBase64 reports whether h has the metadata of p in base64.
func (p *protected) isBase64(h http.Header) bool {
	standard := strings.NewReplacer("-", "+", "_", "/", "=", "")
	for name, value := range p.metadata {
		if standard.Replace(h.Get(metadataHeader+name)) != base64.RawStdEncoding.EncodeToString([]byte(value)) {
			return false
		}
	}
	return true
}

// maxAsk limits the wait for a call that sends no request.
const maxAsk = time.Second

// ask returns the answer to a question that calls the client during a write. If the client limits its concurrent
// calls, the question may be waiting for that write, so after maxAsk the answer is fallback.
func (pr *Protector) ask(ctx context.Context, fallback bool, question func(context.Context) bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan bool, 1)
	go func() { answer <- question(ctx) }()
	select {
	case a := <-answer:
		return a
	case <-time.After(maxAsk):
		pr.timedOut.Store(true)
		return fallback
	}
}

// readsBack reports whether client would read the metadata of p from an object with the headers stored.
// It passes a made-up response through the client, and sends no request.
func (p *protected) readsBack(ctx context.Context, client s3.HeadObjectAPIClient, stored http.Header) bool {
	responded := false
	out, err := client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new(p.bucket), Key: new(p.key)}, func(o *s3.Options) {
		o.Retryer = aws.NopRetryer{}
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			responded = true
			return &http.Response{StatusCode: http.StatusOK, Header: stored, Body: http.NoBody, Request: r}, nil
		})
	})
	if err != nil || !responded {
		return false
	}
	for name, value := range p.metadata {
		if stored.Get(metadataHeader+name) != "" && out.Metadata[name] != value {
			return false
		}
	}
	return true
}

// A clientOf is the client with these options. Most calls never need it, so it is created on use.
type clientOf s3.Options

// HeadObject implements s3.HeadObjectAPIClient.
func (c clientOf) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return s3.New(s3.Options(c)).HeadObject(ctx, in, opts...)
}
