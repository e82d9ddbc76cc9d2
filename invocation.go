package s3fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/owner/inprocess"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// responseTime is how long before its deadline an invocation stops waiting for its start or its release,
// so that the handler can still report its result.
const responseTime = 250 * time.Millisecond

// OwnForInvocation takes ownership of a scope as [Own] does, calls work with the guarded client, and
// releases the scope. It is for code that is killed at the deadline of ctx, such as a Lambda handler.
// Return every error to the platform, including [ErrLeaseHeld], so that the event is retried.
//
// It reserves a third of the remaining time, between 1 and 5 seconds, for the release. When only the
// reserve is left, or when ctx is cancelled, the work is cut off: further writes are refused, then the
// work's context is cancelled, and the scope is released without waiting for work to return. A deferred
// flush therefore cannot store a truncated object. A write that was already in flight may still be
// applied, in full. The function's timeout must cover the work plus the reserve, and with a second or
// less remaining, work is not called.
//
// The result of work is checked and recorded as by [Owner.Finish]. So work that returns nil still fails if it has left
// a write unfinished, ignored a refused write, or written without s3fence. With a deadline, the check for such a bypass
// does not delay the start, so on Amazon S3 it can miss a write in the first second. It stops with a warning halfway
// through the reserve, and is skipped after a cut-off.
//
// Work that was cut off fails even if it returns nil. The error matches [context.DeadlineExceeded], or
// the cause of the cancellation. A timeout never matches [ErrStale] or [ErrLeaseLost], which mean that
// another owner has taken over, or may have.
//
// The work's context reports no deadline, because a rate limiter or a nested call would otherwise give up
// while writes are still accepted. Use that context for everything inside work.
//
// To own a second scope inside work, call OwnForInvocation with the work's context, so that both are cut
// off together. Do not use [Own], whose writes are not cut off. The nested call sees no deadline, so set
// its [Options.Wait] yourself. Its release counts as part of the outer work.
//
// This is not a transaction. Completed writes remain, and a writer that is closed after any other error
// still commits its data, as it does without s3fence.
//
// In a Lambda durable function, put the whole call inside one step. If work read its input in one step
// and wrote in another, a replay would take a new token and store the old, checkpointed input with it.
//
// If ctx has a deadline, [Options.Wait] defaults to half of the time until the cut-off. If the store stops
// responding while the scope is being taken or released, OwnForInvocation returns shortly before the
// deadline, and the clean-up continues in the background. A failed release is only logged. If work panics,
// the scope is released and the panic continues. OwnForInvocation never returns before work does.
func OwnForInvocation(ctx context.Context, client *s3.Client, url string, opts *Options, work func(context.Context, *s3.Client) error) error {
	if work == nil {
		return fmt.Errorf("%w: the work function is nil", guard.ErrInvalid)
	}
	options := *cmp.Or(opts, &Options{})
	inv := invocation{caller: ctx, limited: ctx}
	if deadline, ok := ctx.Deadline(); ok {
		budget := owner.Budget{Start: time.Now(), Deadline: deadline}
		inv.budget = &budget
		inv.timeout = &timeoutError{budget.Err(), deadline.Add(-responseTime)}
		var cancel context.CancelFunc
		inv.limited, cancel = context.WithDeadlineCause(ctx, budget.CutOff(), inv.timeout)
		defer cancel()
		if options.Number == (guard.Number{}) { // a numbered scope has no lease
			options.Wait = cmp.Or(options.Wait, budget.Wait())
		}
	}
	if why := inv.cutOff(); why != nil {
		return stoppedError(url, why, nil)
	}
	o, err := inv.start(client, url, &options)
	if err != nil {
		return stoppedError(url, inv.cutOff(), err)
	}
	return inv.run(o, work)
}

// An invocation is one call of [OwnForInvocation].
type invocation struct {
	// limited is derived from caller, and also ends at the cut-off.
	caller, limited context.Context
	// timeout is a [*timeoutError], or nil without a deadline.
	timeout error
	budget  *owner.Budget // nil without a deadline
}

// earliestBudget returns whichever has the first cut-off: b, or the budget of an invocation around ctx. It is nil if
// there is no deadline.
func earliestBudget(ctx context.Context, b *owner.Budget) *owner.Budget {
	for _, outer := range ownersOf(ctx) {
		if outer.budget != nil && (b == nil || outer.budget.CutOff().Before(b.CutOff())) {
			b = outer.budget
		}
	}
	return b
}

// A timeoutError is the cause of a cut-off at a deadline. It also tells nested invocations, which see no
// deadline, when they must return.
type timeoutError struct {
	error
	mustReturn time.Time
}

func (e *timeoutError) Unwrap() error { return e.error }

// start calls [Own], and waits for it until the invocation must return. After the cut-off, Own may need
// several seconds to undo a request that got no response, and then finishes in the background.
func (inv invocation) start(client *s3.Client, url string, opts *Options) (*Owner, error) {
	var o *Owner
	var err error
	var panicked any
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if panicked = recover(); panicked != nil {
				cmp.Or(opts.Logger, slog.Default()).ErrorContext(inv.caller, "Own panicked", "panic", panicked, "stack", string(debug.Stack()))
			}
		}()
		o, err = opts.own(inv.limited, client, url, inv.budget)
	}()
	if !inv.await(done) {
		go func() {
			<-done
			if o != nil {
				o.report(engine.ErrCutOff)
				_ = o.Close() // an error means only that the next owner has to wait
			}
		}()
		return nil, fmt.Errorf("own %s: a request to take ownership got no response in time", redact.URL(url))
	}
	if panicked != nil { // Lambda's runtime recovers only in its own goroutine
		panic(panicked)
	}
	return o, err
}

// cutOff returns why the invocation may no longer write, or nil.
func (inv invocation) cutOff() error {
	ctx := inv.limited
	if ctx.Err() == nil {
		ctx = inv.caller // a context ends slightly earlier than those derived from it
	}
	switch cause := context.Cause(ctx); {
	case cause == nil || errors.Is(cause, engine.ErrCutOff):
		return cause
	case inv.timeout != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return inv.timeout
	case errors.Is(cause, ctx.Err()):
		return fmt.Errorf("%w: %w", engine.ErrCutOff, cause)
	default:
		return fmt.Errorf("%w: %w: %w", engine.ErrCutOff, ctx.Err(), cause)
	}
}

// run calls work. The scope is released as soon as work is cut off or loses its ownership, or else after its review.
func (inv invocation) run(o *Owner, work func(context.Context, *s3.Client) error) error {
	o.gateway.CutOff = inv.cutOff
	ctx := context.WithoutCancel(o.ctx)
	log := o.site.Options.Logger
	released := make(chan struct{})
	release := func() {
		defer close(released)
		why := o.gateway.Late()
		if errors.Is(why, inv.timeout) { // work that ignores its context is killed before it gets the error
			log.WarnContext(ctx, why.Error(), "scope", o.scope)
		}
		if err := o.gateway.StopAndRelease(ctx, why); err != nil {
			log.WarnContext(ctx, "the release failed", "scope", o.scope, "error", inprocess.Show(err, o.scope))
		}
	}
	postpone := context.AfterFunc(o.ctx, release)
	var postponed bool
	defer func() {
		o.report(errPanicked) // only the first report counts
		o.closed.Store(true)
		o.gateway.Disconnect()
		if postponed {
			context.AfterFunc(o.ctx, release)
		}
		if !inv.await(released) {
			log.WarnContext(ctx, "the release has not finished, so the next owner may have to wait", "scope", o.scope)
		}
	}()
	if why := o.gateway.Late(); why != nil {
		return stoppedError(o.scope, why, nil)
	}
	err := work(withoutDeadline{o.ctx}, o.Client())
	postponed = postpone() // the review may use a part of the reserve
	_ = o.gateway.Late()   // it notes a cut-off whose timer has not fired yet
	err = o.review(inv.caller, err)
	err = stoppedError(o.scope, o.gateway.Lost(), err)
	o.report(err)
	return err
}

var errPanicked = errors.New("the work has panicked")

// await waits for done until the invocation must return, and reports whether done is closed.
func (inv invocation) await(done <-chan struct{}) bool {
	select {
	case <-done:
	case <-inv.limited.Done():
	}
	select {
	case <-done:
	case <-mustReturn(inv.timeout):
	case <-mustReturn(inv.cutOff()): // that of an enclosing invocation may be earlier
	}
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// mustReturn returns a channel that receives at the time that a [*timeoutError] gives. For any other error,
// the channel is nil.
func mustReturn(err error) <-chan time.Time {
	if timeout, ok := errors.AsType[*timeoutError](err); ok {
		return time.After(time.Until(timeout.mustReturn))
	}
	return nil
}

// stoppedError combines the reason why an owner stopped writing with the error of the step that was
// running. Either may be nil.
func stoppedError(url string, why, err error) error {
	switch {
	case why == nil:
		return err
	case err == nil: // the work may have ignored a refusal, or left a loop early
		return fmt.Errorf("own %s: %w", redact.URL(url), why)
	}
	text := err.Error()
	if !strings.Contains(text, why.Error()) {
		text = fmt.Sprintf("%v; %v", err, why)
	}
	// After a cut-off, our own release lets the next owner in, which may be handling another event.
	if errors.Is(why, engine.ErrCutOff) && (errors.Is(err, ErrStale) || errors.Is(err, ErrLeaseLost)) {
		return sdkerr.Worded(text, why)
	}
	return sdkerr.Worded(text, errors.Join(why, err))
}

// withoutDeadline is a context that ends with its parent, but does not say when.
type withoutDeadline struct{ context.Context }

// Deadline implements context.Context.
func (withoutDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }
