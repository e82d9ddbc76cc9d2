package sdkcall

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// A Write is the protection of one call of a client. A wrapper may turn that into several calls of the SDK.
type Write struct {
	protector *Protector
	client    s3.HeadObjectAPIClient // nil for the SDK's client that makes the call
	// choose gets the input of each call of the SDK, before any middleware has seen it.
	choose    func(ctx context.Context, input any) protected
	verdict   verdict     // known if the call repeats a stopped one
	sent      atomic.Bool // a request with a condition has been sent, so no later one is stopped
	stoppedBy atomic.Pointer[change]
}

// errStopped is a cancellation, which a circuit breaker has no reason to count.
var errStopped = fmt.Errorf("the client changes s3fence's metadata, so the write needs a HeadObject first: %w", context.Canceled)

// Option is the option for the call. It restores the chosen headers twice: before the SDK signs them, and after all
// middleware has run, which is when a time-limited request is signed.
func (w *Write) Option(o *s3.Options) {
	client := w.client
	if client == nil {
		client = clientOf(*o)
	}
	s3.WithAPIOptions(func(stack *middleware.Stack) error {
		p := new(protected)
		restore := func(ctx context.Context, request any) error { return w.restore(ctx, client, p, request) }
		first := middleware.InitializeMiddlewareFunc("s3fenceInput", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			*p = w.choose(ctx, in.Parameters)
			return next.HandleInitialize(ctx, in)
		})
		last := middleware.DeserializeMiddlewareFunc("s3fenceRestore", func(
			ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
		) (middleware.DeserializeOutput, middleware.Metadata, error) {
			if err := restore(ctx, in.Request); err != nil {
				return middleware.DeserializeOutput{}, middleware.Metadata{}, err
			}
			w.sent.CompareAndSwap(false, p.hasCondition())
			return next.HandleDeserialize(ctx, in)
		})
		return errors.Join(stack.Initialize.Add(first, middleware.Before), beforeSigning(stack, restore), stack.Deserialize.Add(last, middleware.After))
	})(o)
}

// Repeat reports whether the call, which has returned err, was stopped before it was sent and must be made again.
// That happens if the client changes metadata, and can't be asked about the change during a write. Repeat asks it now,
// and puts the verdict into the context for the second call. Call it after each call that has metadata.
func (w *Write) Repeat(ctx context.Context, err error) (context.Context, bool) {
	c := w.stoppedBy.Load()
	if c == nil {
		return ctx, false
	}
	v := c.question(ctx)
	if v == unknown {
		if ctx.Err() != nil || c.history.needed.Load() {
			return ctx, false
		}
		v = sendOurs
	}
	return context.WithValue(ctx, verdictKey{w.protector}, v), err != nil
}

type verdictKey struct{ *Protector }

// verdictIn returns the verdict of the stopped call that ctx repeats, if any.
func (pr *Protector) verdictIn(ctx context.Context) verdict {
	v, _ := ctx.Value(verdictKey{pr}).(verdict)
	return v
}

func (w *Write) restore(ctx context.Context, client s3.HeadObjectAPIClient, p *protected, request any) error {
	r, ok := request.(*smithyhttp.Request)
	if !ok {
		return nil
	}
	if p.hasCondition() && w.stoppedBy.Load() != nil && !w.sent.Load() {
		return errStopped // the call will be repeated, and a condition holds only once
	}
	if p.hasNewChange(r.Header) {
		c := w.protector.changeIn(r.Header, *p, client)
		v := w.verdict
		if v == unknown {
			v = c.duringWrite(ctx)
		}
		if v == unknown && !p.isExtra && !w.sent.Load() {
			w.stoppedBy.Store(c)
			return errStopped
		}
		if v == sendChanged || (v == unknown && c.history.needed.Load()) {
			p.encoded = r.Header.Clone()
		}
	}
	p.restore(r.Header)
	return nil
}

func beforeSigning(stack *middleware.Stack, do func(ctx context.Context, request any) error) error {
	signing, ok := stack.Finalize.Get("Signing")
	if !ok {
		return nil
	}
	_, err := stack.Finalize.Swap("Signing", middleware.FinalizeMiddlewareFunc("Signing", func(
		ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if err := do(ctx, in.Request); err != nil {
			return middleware.FinalizeOutput{}, middleware.Metadata{}, err
		}
		return signing.HandleFinalize(ctx, in, next)
	}))
	return err
}
