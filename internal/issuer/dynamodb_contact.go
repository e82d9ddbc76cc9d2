package issuer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
)

// A contact records what has happened to the attempts of one call. If the caller's deadline or the client's retry quota
// ends the call, the SDK reports only that.
type contact struct{ tried, answered, throttled atomic.Bool }

// watch is an option for the call.
func (c *contact) watch(o *dynamodb.Options) {
	next := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		if r.Context().Err() == nil {
			c.tried.Store(true)
		}
		resp, err := next.Do(r)
		if err == nil {
			c.answered.Store(true)
		}
		return resp, err
	})
	o.APIOptions = append(slices.Clip(o.APIOptions), func(stack *middleware.Stack) error {
		return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("s3fenceThrottling", c.noteThrottling), middleware.Before)
	})
}

func (c *contact) noteThrottling(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (
	middleware.DeserializeOutput, middleware.Metadata, error,
) {
	out, metadata, err := next.HandleDeserialize(ctx, in)
	if Throttled(err) {
		c.throttled.Store(true)
	}
	return out, metadata, err
}

// Throttled reports whether err is a response with which DynamoDB asks for fewer requests.
func Throttled(err error) bool {
	return retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err).Bool()
}

const fewerRequests = "if this recurs, run fewer writers concurrently (for a Lambda trigger, lower MaximumConcurrency), or raise the table's capacity"

// explain adds the likely cause to err, if the call has failed because of throttling, or has timed out without any response.
func (c *contact) explain(err error) error {
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, engine.ErrSilent)
	gaveUp := timedOut || Throttled(err) || errors.As(err, new(ratelimit.QuotaExceededError))
	switch {
	case gaveUp && c.throttled.Load():
		return engine.Advise(fmt.Errorf("DynamoDB is throttling requests: %w", err), engine.Cure{Text: fewerRequests, Python: fewerRequests})
	case timedOut && c.tried.Load() && !c.answered.Load():
		return fmt.Errorf("%w (DynamoDB did not respond, and may be unreachable: a private subnet needs a VPC endpoint for DynamoDB, or a NAT gateway)", err)
	}
	return err
}
