package issuer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// A contact records what has happened to the attempts of one call. If the caller's deadline or the client's retry quota
// ends the call, the SDK reports only that.
type contact struct {
	// tried counts the attempts that may have been sent, and throttled those that DynamoDB has throttled.
	tried, throttled atomic.Int64
	answered         atomic.Bool
}

// watch is an option for the call.
func (c *contact) watch(o *dynamodb.Options) {
	next := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		if r.Context().Err() == nil {
			c.tried.Add(1)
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
		c.throttled.Add(1)
		pool.SlowDown(ctx)
	}
	return out, metadata, err
}

// Throttled reports whether err is a response with which DynamoDB asks for fewer requests.
func Throttled(err error) bool {
	return retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err).Bool()
}

// Transient reports whether the SDK retries err, or has run out of retries, or has found no such host.
func Transient(err error) bool {
	return retry.IsErrorRetryables(retry.DefaultRetryables).IsErrorRetryable(err).Bool() ||
		errors.As(err, new(ratelimit.QuotaExceededError)) || errors.As(err, new(*net.DNSError))
}

// finalUnlessTransient keeps the engine from retrying a read that would fail again.
func finalUnlessTransient(err error) error {
	if err == nil || Transient(err) {
		return err
	}
	return engine.GaveUp(1, err)
}

const fewerRequests = "if this recurs, run fewer writers concurrently (for a Lambda trigger, lower MaximumConcurrency), or raise the table's capacity"

// explain adds the likely cause to err, if the call has failed because of throttling, or has timed out without any response.
func (c *contact) explain(err error) error {
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, engine.ErrSilent)
	gaveUp := timedOut || Throttled(err) || errors.As(err, new(ratelimit.QuotaExceededError))
	switch {
	case gaveUp && c.throttled.Load() > 0:
		causes := []error{err, engine.ErrThrottled}
		if c.throttled.Load() == c.tried.Load() {
			causes = append(causes, engine.ErrNotApplied)
		}
		err = sdkerr.Worded("DynamoDB is throttling requests: "+err.Error(), errors.Join(causes...))
		return engine.Advise(err, engine.Cure{Text: fewerRequests, Python: fewerRequests})
	case timedOut && c.tried.Load() > 0 && !c.answered.Load():
		return fmt.Errorf("%w (DynamoDB did not respond, and may be unreachable: a private subnet needs a VPC endpoint for DynamoDB, or a NAT gateway)", err)
	}
	return err
}
