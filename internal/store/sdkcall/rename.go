package sdkcall

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
)

// errOnlyTheKey is a cancellation, which a circuit breaker has no reason to count.
var errOnlyTheKey = fmt.Errorf("s3fence does not send this request: it only checks which key the client reads: %w", context.Canceled)

// renames reports whether client reads the object of to when it is asked for that of from, as a wrapper does that
// adds a prefix to each key. It ends the call before any middleware has seen it.
func (pr *Protector) renames(ctx context.Context, client s3.HeadObjectAPIClient, from, to protected) bool {
	return pr.ask(ctx, false, func(ctx context.Context) bool {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var calls atomic.Int64
		var same atomic.Bool
		look := middleware.InitializeMiddlewareFunc("s3fenceKey", func(
			_ context.Context, in middleware.InitializeInput, _ middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			// After the error, a wrapper may try a backup.
			if head, ok := in.Parameters.(*s3.HeadObjectInput); ok && calls.Add(1) == 1 {
				same.Store(aws.ToString(head.Bucket) == to.bucket && aws.ToString(head.Key) == to.key)
				cancel() // a wrapper may repeat a canceled call for as long as its own context lasts
			}
			return middleware.InitializeOutput{}, middleware.Metadata{}, errOnlyTheKey
		})
		_, _ = client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new(from.bucket), Key: new(from.key)},
			s3.WithAPIOptions(func(stack *middleware.Stack) error { return stack.Initialize.Add(look, middleware.Before) }))
		return same.Load()
	})
}
