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
	busy   *atomic.Bool // the Protector's
	before *object      // the result of findBeforeWrite, if any
}

// findBeforeWrite sends a HEAD, which the client treats like any other. It is for a client that can't be asked during
// the write. Others are asked then, because a wrapper may choose the name as it writes.
func (r *renaming) findBeforeWrite(ctx context.Context) {
	r.before = r.head(ctx, func() error { return nil })
}

// leadsTo reports, during the write, whether the client reads o instead of our object. It cancels its HEAD before
// any middleware has seen it. A cancellation is no fault of the store, and it leaves nothing in a cache.
func (r *renaming) leadsTo(ctx context.Context, o object) bool {
	read := r.before
	if read == nil || (*read != o && read.bucket == o.bucket) { // the wrapper may have moved the object since
		var ok bool
		read, ok = ask(ctx, func(ctx context.Context) *object {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			return r.head(ctx, func() error {
				cancel()
				return ctx.Err()
			})
		})
		r.busy.CompareAndSwap(false, !ok)
	}
	return read != nil && *read == o
}

// head calls HeadObject, and returns the object that the SDK was asked for, if any. An error from stop ends the call there.
func (r *renaming) head(ctx context.Context, stop func() error) *object {
	var read atomic.Pointer[object]
	look := middleware.InitializeMiddlewareFunc("s3fenceKey", func(
		ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		if head, ok := in.Parameters.(*s3.HeadObjectInput); ok {
			// Only the first call counts, because after an error a wrapper may try a backup.
			read.CompareAndSwap(nil, &object{aws.ToString(head.Bucket), aws.ToString(head.Key)})
		}
		if err := stop(); err != nil {
			return middleware.InitializeOutput{}, middleware.Metadata{}, err
		}
		return next.HandleInitialize(ctx, in)
	})
	in := &s3.HeadObjectInput{Bucket: new(r.ours.bucket), Key: new(r.ours.key), RequestPayer: r.payer}
	_, _ = r.client.HeadObject(ctx, in, func(o *s3.Options) { o.Retryer = aws.NopRetryer{} },
		s3.WithAPIOptions(func(stack *middleware.Stack) error { return stack.Initialize.Add(look, middleware.Before) }))
	return read.Load()
}
