package inprocess

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/s3store"
)

// This file applies the middleware of the caller's own client, and the values of each call's context, to the
// calls of [Gateway.Client].
//
// The Guard sends writes and listings with the caller's client, so the middleware sees those requests there.
// The gateway forwards other reads without the SDK, so for those the middleware runs in [Gateway.Client] instead.
// No request passes through it twice.

// forReads returns an API option that applies options only to the reads that the gateway forwards.
func forReads(options []func(*middleware.Stack) error) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		name := stack.ID()
		reads := strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "Head") || strings.HasPrefix(name, "List")
		if !reads || name == "ListObjects" || name == "ListObjectsV2" {
			return nil
		}
		for _, option := range options {
			if err := option(stack); err != nil {
				return err
			}
		}
		return nil
	}
}

// forwarderOf returns the transport with which the gateway forwards requests to a bucket, using client's settings.
func forwarderOf(client *s3.Client, bucket string, opts *s3store.Options) http.RoundTripper {
	f := s3store.NewForwarder(client, bucket, opts)
	if len(client.Options().APIOptions) == 0 {
		return f
	}
	return noListings{f}
}

// noListings refuses to forward listings. The gateway then lists through the Guard, so that the caller's
// middleware sees the requests.
type noListings struct{ *s3store.Forwarder }

// RoundTrip implements http.RoundTripper.
func (f noListings) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("list-type") {
		return nil, errors.ErrUnsupported
	}
	return f.Forwarder.RoundTrip(r)
}

// callHeader identifies the call to which a request in the in-memory pipes belongs.
const callHeader = "S3fence-Call"

// contexts passes each call's context to the gateway, because the pipes carry only bytes.
type contexts struct{ byID sync.Map }

// callerKey is the context key for the context that the program passed to a call. The SDK adds its own traces
// to the context that it derives, and those traces must not see the requests to the store.
type callerKey struct{}

func keepCaller(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
	return next.HandleInitialize(context.WithValue(ctx, callerKey{}, ctx), in)
}

// keep stores the context of r's caller until forget is called, and returns a copy of r that
// carries the context's id.
func (c *contexts) keep(r *http.Request) (_ *http.Request, forget func()) {
	id := rand.Text()
	c.byID.Store(id, r.Context().Value(callerKey{}))
	r = r.Clone(r.Context())
	r.Header.Set(callHeader, id)
	return r, func() { c.byID.Delete(id) }
}

// serve returns a handler that gives h each request with the values of its caller's context.
func (c *contexts) serve(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kept, _ := c.byID.Load(r.Header.Get(callHeader))
		r.Header.Del(callHeader)
		if caller, ok := kept.(context.Context); ok {
			r = r.WithContext(withValues{r.Context(), context.WithoutCancel(caller)})
		}
		h.ServeHTTP(w, r)
	})
}

// withValues is a context that also has the values of another.
type withValues struct {
	context.Context
	more context.Context
}

// Value implements context.Context.
func (c withValues) Value(key any) any {
	if v := c.Context.Value(key); v != nil {
		return v
	}
	return c.more.Value(key)
}
