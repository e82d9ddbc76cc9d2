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

	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
	"github.com/s3fence/s3fence/s3store"
)

// This file applies the middleware of the caller's own client, and the values of each call's context, to the
// calls of [Gateway.Client].
//
// The Guard sends writes and listings with the caller's client, so the middleware sees those requests there, as it
// does a change of tags or of the ACL. The gateway forwards other reads without the SDK, so for those the middleware
// runs in [Gateway.Client] instead. No request passes through it twice.

// isForwarded reports whether the gateway forwards the calls of an operation as reads.
func isForwarded(operation string) bool {
	reads := strings.HasPrefix(operation, "Get") || strings.HasPrefix(operation, "Head") || strings.HasPrefix(operation, "List")
	return reads && operation != "ListObjects" && operation != "ListObjectsV2"
}

// forReads returns an API option that applies options only to the reads that the gateway forwards.
func forReads(options []func(*middleware.Stack) error) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		if !isForwarded(stack.ID()) {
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
func forwarderOf(b site.Bucket, bucket string) http.RoundTripper {
	f := s3store.NewForwarder(b.Client, bucket, b.Options)
	if len(b.Client.Options().APIOptions) == 0 {
		return f
	}
	return withMiddleware{f, b.Client, bucket}
}

// withMiddleware forwards only requests that the caller's middleware has seen.
type withMiddleware struct {
	*s3store.Forwarder
	client *s3.Client
	bucket string
}

// RoundTrip implements http.RoundTripper.
func (m withMiddleware) RoundTrip(r *http.Request) (*http.Response, error) {
	if query := r.URL.Query(); query.Has("list-type") && query.Get("max-keys") != "0" {
		return nil, errors.ErrUnsupported // the gateway then lists through the Guard
	}
	if !callOf(r).forwarded { // the gateway's own request, such as the check of a bucket's account
		return sdkcall.Through(m.client, m.bucket, r, nil, m.Forwarder.RoundTrip)
	}
	return m.Forwarder.RoundTrip(withProxyLogin(r))
}

// ListBuckets passes on a ListBuckets for the gateway.
func (m withMiddleware) ListBuckets(r *http.Request) (*http.Response, error) {
	return m.Forwarder.ListBuckets(withProxyLogin(r))
}

const proxyLogin = "Proxy-Authorization"

// withProxyLogin returns r with the Proxy-Authorization of its call. The gateway drops that header as if it
// were meant for the gateway, but middleware adds it for a proxy in front of the store.
func withProxyLogin(r *http.Request) *http.Request {
	if login := callOf(r).proxyLogin; login != nil {
		r = r.Clone(r.Context())
		r.Header[proxyLogin] = login
	}
	return r
}

// A call is what the forwarder must know about a call of [Gateway.Client].
type call struct {
	forwarded  bool
	proxyLogin []string
}

type callKey struct{}

// callOf returns the call for which the gateway sends r.
func callOf(r *http.Request) call {
	c, _ := r.Context().Value(callKey{}).(call)
	return c
}

// callHeader identifies the call to which a request in the in-memory pipes belongs.
const callHeader = "S3fence-Call"

// contexts passes each call's context to the gateway, because the pipes carry only bytes.
type contexts struct{ byID sync.Map }

// callerKey is the context key for the context that the program passed to a call. The SDK adds its own traces
// to the context that it derives, and those traces must not see the requests to the store.
type callerKey struct{}

func keepCaller(
	ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
) (middleware.InitializeOutput, middleware.Metadata, error) {
	return next.HandleInitialize(context.WithValue(ctx, callerKey{}, ctx), in)
}

// keep stores the context of r's caller until forget is called, and returns a copy of r that
// carries the context's id.
func (c *contexts) keep(r *http.Request) (_ *http.Request, forget func()) {
	id := rand.Text()
	caller, ok := r.Context().Value(callerKey{}).(context.Context)
	if !ok { // the call has removed the client's middleware
		caller = context.Background()
	}
	c.byID.Store(id, context.WithValue(caller, callKey{}, call{isForwarded(middleware.GetOperationName(r.Context())), r.Header[proxyLogin]}))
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
func (w withValues) Value(key any) any {
	if v := w.Context.Value(key); v != nil {
		return v
	}
	return w.more.Value(key)
}
