package sdkcall

import (
	"context"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// readsBack reports whether client would read the metadata of p from an object that was written with the headers
// sent. It passes a made-up response through the client, and sends no request.
func (p *protected) readsBack(ctx context.Context, client s3.HeadObjectAPIClient, sent http.Header) bool {
	stored := make(http.Header)
	for name, values := range sent {
		if name = http.CanonicalHeaderKey(name); strings.HasPrefix(name, metadataHeader) {
			stored[name] = append(stored[name], values...)
		}
	}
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
