package s3store

import (
	"context"
	"net/http"
	"sync/atomic"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/auth"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/store/address"
)

// This file lets the SDK skip work whose result is known. That offsets most of
// s3fence's overhead on a small write. Requests and results are unchanged.

// An endpoint caches the endpoint of one operation on one bucket. The SDK runs its rules
// twice per request, although the result does not depend on the key.
type endpoint struct {
	rules s3.EndpointResolverV2
	known atomic.Pointer[smithyendpoints.Endpoint]
}

// fixedEndpoint returns nil if the endpoint can change. A custom resolver
// may choose the endpoint by key, or rotate between several.
func fixedEndpoint(c *s3.Client) *endpoint {
	if c == nil {
		return nil
	}
	o := c.Options()
	if o.Region == "" || !address.StandardRules(o.EndpointResolverV2) {
		return nil
	}
	return &endpoint{rules: o.EndpointResolverV2}
}

// serve is the per-call option that installs the cached endpoint.
func (e *endpoint) serve(o *s3.Options) {
	if e != nil && address.Settled(e.rules) {
		o.EndpointResolverV2 = &callEndpoint{shared: e}
	}
}

// A callEndpoint is one call's copy of the endpoint, since the SDK modifies it.
type callEndpoint struct {
	shared *endpoint
	own    *smithyendpoints.Endpoint
}

// ResolveEndpoint implements s3.EndpointResolverV2.
func (c *callEndpoint) ResolveEndpoint(ctx context.Context, p s3.EndpointParameters) (smithyendpoints.Endpoint, error) {
	if c.shared.known.Load() == nil {
		e, err := c.shared.rules.ResolveEndpoint(ctx, p)
		if err != nil {
			return e, err
		}
		c.shared.known.Store(&e)
	}
	if c.own == nil {
		c.own = cloneEndpoint(c.shared.known.Load())
	}
	return *c.own, nil
}

func cloneEndpoint(e *smithyendpoints.Endpoint) *smithyendpoints.Endpoint {
	c := &smithyendpoints.Endpoint{URI: e.URI, Headers: e.Headers.Clone()}
	c.Properties.SetAll(&e.Properties)
	if options, ok := auth.GetAuthOptions(&e.Properties); ok {
		own := make([]*auth.Option, len(options))
		for i, o := range options {
			own[i] = &auth.Option{SchemeID: o.SchemeID}
			own[i].IdentityProperties.SetAll(&o.IdentityProperties)
			own[i].SignerProperties.SetAll(&o.SignerProperties)
		}
		auth.SetAuthOptions(&c.Properties, own)
	}
	return c
}

// keepingConnections returns a copy of the SDK's default HTTP client that keeps an idle connection
// for each file that is transferred concurrently. The original keeps only ten. It returns nil if
// the caller has chosen another client or another limit.
func keepingConnections(c *s3.Client) s3.HTTPClient {
	if c == nil {
		return nil
	}
	b, ok := c.Options().HTTPClient.(*awshttp.BuildableClient)
	if !ok || b.GetTransport().MaxIdleConnsPerHost != awshttp.DefaultHTTPTransportMaxIdleConnsPerHost {
		return nil
	}
	return b.WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConns = pool.Most
		t.MaxIdleConnsPerHost = pool.Most
	})
}

// skipEmptyBodies keeps the SDK from starting an XML parser to look for an error in a
// response without a body.
func skipEmptyBodies(stack *middleware.Stack) {
	if m, ok := stack.Deserialize.Get("S3:ProcessResponseFor200Error"); ok {
		_, _ = stack.Deserialize.Swap(m.ID(), unlessEmpty{m}) // fails only for an unknown id
	}
}

type unlessEmpty struct {
	middleware.DeserializeMiddleware
}

// HandleDeserialize implements middleware.DeserializeMiddleware.
func (u unlessEmpty) HandleDeserialize(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (
	middleware.DeserializeOutput, middleware.Metadata, error,
) {
	out, metadata, err := next.HandleDeserialize(ctx, in)
	if r, ok := out.RawResponse.(*smithyhttp.Response); err != nil || (ok && r.Body == http.NoBody) {
		return out, metadata, err
	}
	return u.DeserializeMiddleware.HandleDeserialize(ctx, in, middleware.DeserializeHandlerFunc(
		func(context.Context, middleware.DeserializeInput) (middleware.DeserializeOutput, middleware.Metadata, error) {
			return out, metadata, nil
		}))
}
