package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// ErrThrottled is part of the error of a [Store] or a [WorkerTable] that asks for fewer requests. It does not say
// whether the request was applied. Such errors have a separate retry budget: 60 attempts, about two
// minutes with the default Backoff, unless Options.MaxAttempts is below its default.
var ErrThrottled = errors.New("throttled by the store")

const throttledAttempts = 60

// silentAttempts is the retry budget for requests that time out without a response, which takes
// minutes each time.
const silentAttempts = 2

// An errorClass groups a store's errors by outcome. The classes define the retry policy.
type errorClass int

const (
	// final: nothing changed, and a retry won't help.
	final errorClass = iota
	// moved: the request had no effect, but the object changed; observe and decide again.
	moved
	// retryable: nothing changed; retry after a delay.
	retryable
	// unknown: the store may or may not have done it.
	unknown
)

func classify(err error) errorClass {
	var refusal *Refusal
	var over *gaveUp
	switch {
	case errors.As(err, &refusal), errors.As(err, &over), errors.Is(err, ErrOutOfOrder), isPutOff(err):
		return final
	case errors.Is(err, ErrNoBucket), errors.Is(err, ErrDenied),
		errors.Is(err, ErrUnsupported), errors.Is(err, ErrRejected), errors.Is(err, ErrInvalid), errors.Is(err, ErrUnreachable):
		return final
	case errors.Is(err, ErrPreconditionFailed), errors.Is(err, ErrNotFound), errors.Is(err, ErrNoUpload),
		errors.Is(err, ErrExpired):
		return moved
	case errors.Is(err, ErrConflict), errors.Is(err, ErrNotSent), errors.Is(err, ErrNotYetValid):
		return retryable
	}
	return unknown
}

// hasFinalResponse reports whether a request that has ended with err can no longer be applied.
func hasFinalResponse(err error) bool {
	return err == nil || classify(err) != unknown || errors.Is(err, ErrAnswered)
}

// isPutOff reports whether err says that the Store has deferred an abort: see [Store.Drain].
func isPutOff(err error) bool {
	_, ok := errors.AsType[*AbortPutOff](err)
	return ok
}

// isFinalAnswer reports whether err is a permanent error from the store, as opposed to exhausted retries.
func isFinalAnswer(err error) bool {
	var over *gaveUp
	return classify(err) == final && !errors.As(err, &over)
}

// A call is the state that one call of the Guard carries through its requests.
type call struct {
	g        *Guard
	requests int
	failures int
	// throttles are the failures with ErrThrottled, if they have their own budget.
	throttles int
	// silences are the failures in which the store did not respond in time.
	silences int
	// unstagedLater is a staging key whose delete is deferred until its completion gets a response.
	unstagedLater string
}

// pause waits before a retry after cause. It returns an error if there should be no retry:
// cause itself if it is permanent or has occurred too often, or the context's error.
func (c *call) pause(ctx context.Context, cause error) error {
	if err := ctx.Err(); err != nil {
		return rules.ExplainLoss(ctx, canceled(err, cause))
	}
	if classify(cause) == final && !c.outlasts(ctx, cause) {
		return cause
	}
	n, most := c.budget(cause)
	*n++
	failed := c.failures + c.throttles + c.silences
	c.g.log.DebugContext(ctx, "request failed", "failures", failed, "error", cause)
	if *n >= most && !c.outlasts(ctx, cause) {
		return &gaveUp{failed, cause}
	}
	if n == &c.throttles && *n == defaultAttempts {
		c.g.log.WarnContext(ctx, "the store is throttling requests; still trying", "error", cause)
	}
	if err := pool.Sleep(ctx, c.g.options.Backoff(*n)); err != nil {
		return rules.ExplainLoss(ctx, canceled(err, cause))
	}
	return nil
}

// outlasts asks the store whether to try again, if cause may be an outage.
func (c *call) outlasts(ctx context.Context, cause error) bool {
	class := classify(cause)
	outage := class == retryable || class == unknown || errors.Is(cause, ErrUnreachable)
	return outage && c.g.options.MaxAttempts >= defaultAttempts && c.g.store.Outlasts(ctx, cause)
}

// budget returns the counter of failures like cause, and how many are allowed.
func (c *call) budget(cause error) (n *int, most int) {
	if errors.Is(cause, ErrSilent) {
		return &c.silences, min(c.g.options.MaxAttempts, silentAttempts)
	}
	retried := errors.Is(cause, context.DeadlineExceeded) // a table has retried the request until its timeout
	if errors.Is(cause, ErrThrottled) && !retried && c.g.options.MaxAttempts >= defaultAttempts {
		return &c.throttles, max(c.g.options.MaxAttempts, throttledAttempts)
	}
	return &c.failures, c.g.options.MaxAttempts
}

// Pause is one step of [Guard.Retry], for a loop that counts its own failures, such as a listing that
// resumes where it failed. It waits after the n-th failure, n from 1, and returns nil if the request
// should be repeated. Otherwise its error wraps cause.
func (g *Guard) Pause(ctx context.Context, n int, cause error) error {
	c := &call{g: g}
	before, _ := c.budget(cause)
	*before = n - 1
	return c.pause(ctx, cause)
}

// Retry calls do until it succeeds, returns a permanent error, or has failed
// Options.MaxAttempts times. It waits for Options.Backoff between attempts. It offers the
// Guard's retry policy to packages that make their own Store requests.
func (g *Guard) Retry(ctx context.Context, do func(context.Context) error) error {
	c := &call{g: g}
	for {
		err := do(ctx)
		if err == nil {
			return nil
		}
		if err := c.pause(ctx, err); err != nil {
			return err
		}
	}
}

// gaveUp stops the retries of a request and of every enclosing operation.
type gaveUp struct {
	attempts int
	err      error
}

// noRetry returns err in a form that ends the engine's loop after the first attempt.
func noRetry(err error) error { return &gaveUp{1, err} }

// GaveUp returns err in a form that the engine does not retry, for a client that has made its last attempt.
func GaveUp(attempts int, err error) error { return &gaveUp{attempts, err} }

func (g *gaveUp) Error() string {
	if g.attempts == 1 {
		return g.err.Error()
	}
	return fmt.Sprintf("gave up after %d failed attempts: %v", g.attempts, g.err)
}

func (g *gaveUp) Unwrap() error { return g.err }

// Is leaves out the errors of [noRetry].
func (g *gaveUp) Is(target error) bool { return target == pool.ErrGaveUp && g.attempts > 1 }

// canceled adds the store's last error to the context's error, unless it is the same error.
func canceled(err, cause error) error {
	if errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w (before that: %w)", err, cause)
}

// endOf returns ctx.Err(), with the cause if that is a lost lease or the loss of an Owner's scope. Any other cause may be
// the error of another call, as under errgroup.
func endOf(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, ErrLeaseLost) {
		return fmt.Errorf("%w: %w", ctx.Err(), cause)
	}
	return rules.ExplainLoss(ctx, ctx.Err())
}

// head observes an object and retries transient errors. A missing object is ErrNotFound.
func (c *call) head(ctx context.Context, key string, opts HeadOptions) (Object, error) {
	for {
		if err := ctx.Err(); err != nil {
			return Object{}, rules.ExplainLoss(ctx, err)
		}
		c.requests++
		obj, err := c.g.store.Head(ctx, key, opts)
		c.g.log.DebugContext(ctx, "head", "url", c.g.store.URL(key), "version", opts.VersionID, "etag", obj.ETag, "error", err)
		if err == nil || errors.Is(err, ErrNotFound) {
			return obj, err
		}
		if err := c.pause(ctx, err); err != nil {
			return Object{}, err
		}
	}
}

// naming ensures that an error names the object. A store's own errors already do.
func naming(verb, url string, err error) error {
	if strings.Contains(err.Error(), url) {
		return err
	}
	return fmt.Errorf("%s %s: %w", verb, url, err)
}
