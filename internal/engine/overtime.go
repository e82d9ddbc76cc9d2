package engine

// This file has the contexts of requests that continue after their caller's context has ended.

import (
	"context"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
)

const (
	// abortTimeout bounds a clean-up.
	abortTimeout = 10 * time.Second
	// overtime is how long such a request may continue after the caller's deadline.
	overtime = 250 * time.Millisecond
)

type invocationEndKey struct{}

// WithInvocationEnd returns the context for the work of an invocation that may go on until end. Parts of that work can
// have earlier deadlines, but the requests of this file still get the invocation's time. The outermost call decides.
func WithInvocationEnd(ctx context.Context, end time.Time) context.Context {
	if ctx.Value(invocationEndKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, invocationEndKey{}, end)
}

// invocationLeft returns the time until the end of ctx's invocation. It is negative outside an invocation.
func invocationLeft(ctx context.Context) time.Duration {
	end, _ := ctx.Value(invocationEndKey{}).(time.Time)
	return time.Until(end)
}

// cleaningUp returns the context for a clean-up, which is tried even if ctx has ended.
func cleaningUp(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := abortTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, max(time.Until(deadline), invocationLeft(ctx), 0)+overtime)
	}
	return context.WithTimeout(context.WithoutCancel(ctx), limit)
}

// withGrace returns the context for a request that would block other writers if it got no response. It has a timeout,
// and ends a little later than ctx and its invocation.
func withGrace(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(deadline), invocationLeft(ctx))+overtime)
	}
	request, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	stop := context.AfterFunc(ctx, func() {
		_ = pool.Sleep(request, max(cancelGrace, invocationLeft(ctx)+overtime)) // it ends early only if the request has
		cancel()
	})
	return request, func() {
		stop()
		cancel()
	}
}
