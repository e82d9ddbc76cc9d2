package sdkcall

import (
	"context"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
)

type object struct{ bucket, key string }

// A renaming finds out which object a client reads when it is asked for ours. That is another one if, for example,
// a wrapper adds a prefix to each key. A renaming serves one write, because a wrapper may rename only some keys.
type renaming struct {
	client s3.HeadObjectAPIClient
	ours   object
	payer  types.RequestPayer
	read   atomic.Pointer[object] // nil until it is known
}

// findBeforeWrite sends a HEAD, which the client treats like any other.
func (r *renaming) findBeforeWrite(ctx context.Context) {
	r.head(ctx, func() error { return nil })
}

// leadsTo reports whether the client reads o instead of our object. It is called during the write, when the result
// of a HEAD would be out of date immediately. So if it needs a HEAD, it cancels that before any middleware has seen it.
func (r *renaming) leadsTo(ctx context.Context, o object) bool {
	if r.read.Load() == nil {
		_, _ = ask(ctx, func(ctx context.Context) bool {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			r.head(ctx, func() error {
				cancel()
				return ctx.Err()
			})
			return true
		})
	}
	read := r.read.Load()
	return read != nil && *read == o
}

// head calls HeadObject to set r.read. It then calls stop, whose error ends the call.
func (r *renaming) head(ctx context.Context, stop func() error) {
	look := middleware.InitializeMiddlewareFunc("s3fenceKey", func(
		ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		if head, ok := in.Parameters.(*s3.HeadObjectInput); ok {
			// Only the first call counts, because after an error a wrapper may try a backup.
			r.read.CompareAndSwap(nil, &object{aws.ToString(head.Bucket), aws.ToString(head.Key)})
		}
		if err := stop(); err != nil {
			return middleware.InitializeOutput{}, middleware.Metadata{}, err
		}
		return next.HandleInitialize(ctx, in)
	})
	in := &s3.HeadObjectInput{Bucket: new(r.ours.bucket), Key: new(r.ours.key), RequestPayer: r.payer}
	_, _ = r.client.HeadObject(ctx, in, func(o *s3.Options) { o.Retryer = aws.NopRetryer{} },
		s3.WithAPIOptions(func(stack *middleware.Stack) error { return stack.Initialize.Add(look, middleware.Before) }))
}
