package site

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

type ownResolver struct{}

func (ownResolver) ResolveEndpoint(ctx context.Context, p s3.EndpointParameters) (smithyendpoints.Endpoint, error) {
	p.Endpoint = new("https://own.test")
	return s3.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, p)
}

// A store that only a resolver names is not taken for AWS, which needs no store test.
//
//nolint:staticcheck // the older resolver is deprecated, and still in use
func TestRemoteFindsTheEndpoint(t *testing.T) {
	for want, o := range map[string]s3.Options{
		AWS:             {},
		"base.test":     {BaseEndpoint: new("https://base.test")},
		"old.test:9000": {BaseEndpoint: new("https://base.test"), EndpointResolver: s3.EndpointResolverFromURL("http://old.test:9000"), UsePathStyle: true},
		"own.test":      {EndpointResolverV2: ownResolver{}},
	} {
		o.Region = "us-east-1"
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			t.Errorf("a request for %s", r.URL)
			return nil, errors.ErrUnsupported
		})
		if b, err := Remote(s3.New(o), "bucket", nil); err != nil || b.Endpoint != want {
			t.Errorf("got %q, %v, want %q", b.Endpoint, err, want)
		}
	}
}
