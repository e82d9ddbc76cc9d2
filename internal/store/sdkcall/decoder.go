package sdkcall

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// A Decoder finds out whether a client that changes metadata values in its writes changes them back in its reads.
type Decoder struct {
	// Head is the client's HeadObject.
	Head  func(context.Context, *s3.HeadObjectInput, ...func(*s3.Options)) (*s3.HeadObjectOutput, error)
	known atomic.Pointer[bool]
}

// decodes reports whether the client reads the metadata of p from an object that was written with the headers sent.
// It passes one made-up response through the client, without a request, and remembers the result.
func (d *Decoder) decodes(ctx context.Context, p *protected, sent http.Header) bool {
	if known := d.known.Load(); known != nil {
		return *known
	}
	stored := make(http.Header)
	for name, values := range sent {
		if name = http.CanonicalHeaderKey(name); strings.HasPrefix(name, metadataHeader) {
			stored[name] = append(stored[name], values...)
		}
	}
	responded := false
	out, err := d.Head(ctx, &s3.HeadObjectInput{Bucket: new(p.bucket), Key: new(p.key)}, func(o *s3.Options) {
		o.Retryer = aws.NopRetryer{}
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			responded = true
			return &http.Response{StatusCode: http.StatusOK, Header: stored, Body: http.NoBody, Request: r}, nil
		})
	})
	if !responded {
		return false
	}
	decoded := err == nil
	for name, value := range p.metadata {
		decoded = decoded && (stored.Get(metadataHeader+name) == "" || out.Metadata[name] == value)
	}
	d.known.Store(&decoded)
	return decoded
}
