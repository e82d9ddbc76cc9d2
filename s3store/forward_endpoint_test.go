package s3store_test

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
)

// forwardedWith returns the request that a Forwarder with these options sends for r.
func forwardedWith(t *testing.T, r *http.Request, bucket string, change func(*s3.Options)) *http.Request {
	t.Helper()
	store := script(stored)
	if _, err := forwarder(store, bucket, nil, change).RoundTrip(r); err != nil {
		t.Fatal(err)
	}
	return store.requests[0]
}

//nolint:staticcheck // deprecated, and still in use
func TestForwarderFollowsTheEndpointOptions(t *testing.T) {
	older := func(immutable bool) func(*s3.Options) {
		return func(o *s3.Options) {
			o.EndpointOptions.DisableHTTPS = true
			o.EndpointResolver = s3.EndpointResolverFunc(func(string, s3.EndpointResolverOptions) (aws.Endpoint, error) {
				return aws.Endpoint{URL: "https://old.test", HostnameImmutable: immutable}, nil
			})
		}
	}
	for name, c := range map[string]struct {
		change func(*s3.Options)
		want   string
	}{
		"no HTTPS":                       {func(o *s3.Options) { o.EndpointOptions.DisableHTTPS = true }, plainURL},
		"no HTTPS, the older resolver":   {older(false), "http://old.test"},
		"no HTTPS, an immutable host":    {older(true), "https://old.test"},
		"the older dual-stack option":    {func(o *s3.Options) { o.BaseEndpoint, o.UseDualstack = nil, true }, "https://s3.dualstack.us-east-1.amazonaws.com"},
		"a default port, as it's signed": {func(o *s3.Options) { o.BaseEndpoint = new("https://store.test:443") }, "https://store.test"},
	} {
		if sent := forwardedWith(t, retag(t), "bucket", c.change); sent.URL.Scheme+"://"+sent.Host != c.want {
			t.Errorf("%s: sent to %s with the host %s, want %s", name, sent.URL, sent.Host, c.want)
		}
	}
}

// A keyRouter resolves an endpoint that has the key in a header.
type keyRouter struct{}

func (keyRouter) ResolveEndpoint(_ context.Context, p s3.EndpointParameters) (smithyendpoints.Endpoint, error) {
	return smithyendpoints.Endpoint{URI: url.URL{Scheme: "https", Host: "store.test"}, Headers: http.Header{"Route": {aws.ToString(p.Key)}}}, nil
}

func TestResolverGetsTheKeyAndAddsHeaders(t *testing.T) {
	sent := forwardedWith(t, retag(t), "bucket", func(o *s3.Options) { o.EndpointResolverV2 = keyRouter{} })
	if got := sent.Header.Get("Route"); got != "a b+c" {
		t.Errorf("the route is %q", got)
	}
}

func TestForwarderSignsForTheRegionOfAnARN(t *testing.T) {
	sent := forwardedWith(t, retag(t), "arn:aws:s3:eu-west-1:111122223333:accesspoint/name", func(o *s3.Options) {
		o.BaseEndpoint, o.UsePathStyle, o.UseARNRegion = nil, false, true
	})
	if got := sent.Header.Get("Authorization"); !strings.Contains(got, "/eu-west-1/s3/") {
		t.Errorf("signed with %s", got)
	}
}

func TestAnonymousRequestHasTheHeaderValuesOfASignedOne(t *testing.T) {
	r := retag(t)
	r.Header.Set("X-Amz-Meta-A", "one\ttwo")
	if got := forwardedWith(t, r, "bucket", func(o *s3.Options) { o.Credentials = nil }).Header.Get("X-Amz-Meta-A"); got != "one two" {
		t.Errorf("sent %q", got)
	}
}
