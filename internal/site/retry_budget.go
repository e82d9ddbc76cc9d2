package site

// This file decides how long a program waits for an unavailable server. A [RetryBudget] says how long
// failed requests are retried, and a [TimeoutClient] times out a request to an unresponsive server.

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/s3store"
)

// A RetryBudget is the time budget for retrying requests that have used up their normal attempts. All requests
// share it, so the program waits only once for each outage. A new RetryBudget has no budget yet, and a nil one
// never has any. It is safe for concurrent use.
type RetryBudget struct {
	log *slog.Logger

	mu        sync.Mutex
	deadline  time.Time
	perOutage time.Duration
	failedAt  time.Time // of the last failure
	hurried   bool
}

// NewRetryBudget returns a RetryBudget that logs a warning when it begins to wait.
func NewRetryBudget(log *slog.Logger) *RetryBudget { return &RetryBudget{log: log} }

// Until makes b wait for outages until the deadline. It is for a program whose settings may still be
// wrong, so a certificate that is not trusted does not count as an outage.
func (b *RetryBudget) Until(deadline time.Time) { b.set(deadline, 0) }

// PerOutage makes b wait this long for each outage.
func (b *RetryBudget) PerOutage(d time.Duration) { b.set(time.Time{}, d) }

func (b *RetryBudget) set(deadline time.Time, perOutage time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deadline = deadline
	b.perOutage = perOutage
	b.failedAt = time.Time{}
}

// Hurry makes b stop retrying permanently, because somebody is waiting for the program to end.
func (b *RetryBudget) Hurry() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hurried = true
}

func (b *RetryBudget) isHurried() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hurried
}

// recovery is the time without a failure after which an outage is over. It is longer than any call takes to
// use up its attempts on an unresponsive server.
const recovery = 3*MaxSilence + time.Minute

// Outlasts implements s3store.Options.Patience.
func (b *RetryBudget) Outlasts(ctx context.Context, cause error) bool {
	if b == nil || ctx.Err() != nil || !MayPass(cause) {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.perOutage == 0 && s3store.Untrusted(cause) != nil {
		return false
	}
	begins := time.Since(b.failedAt) > recovery
	b.failedAt = time.Now()
	if begins && b.perOutage > 0 {
		b.deadline = time.Now().Add(b.perOutage - spentOn(cause))
	}
	left := time.Until(b.deadline)
	if left <= 0 || b.hurried {
		return false
	}
	if begins {
		b.log.WarnContext(ctx, "requests keep failing: waiting for the outage to end", "limit", left.Round(time.Second), "error", sdkerr.Brief(cause))
	}
	return true
}

// spentOn returns how much of an outage has passed when a call has used up its normal attempts with cause. Only the two
// attempts on an unresponsive server take more than seconds.
func spentOn(cause error) time.Duration {
	if errors.Is(cause, engine.ErrSilent) {
		return 2 * MaxSilence
	}
	return 0
}

// pause is the time between the attempts of [RetryBudget.Pause].
const pause = 2 * time.Second

// Pause is [RetryBudget.Outlasts] for a loop that has no delays of its own: it also waits until the next
// attempt is due.
func (b *RetryBudget) Pause(ctx context.Context, cause error) bool {
	if !b.Outlasts(ctx, cause) {
		return false
	}
	select {
	case <-time.After(pause):
	case <-ctx.Done(): // the next attempt reports that
	}
	return true
}

// MayPass reports whether err may be caused by a temporary outage. That includes a host name that does not
// resolve, such as the name of a stopped container.
func MayPass(err error) bool {
	answers := []error{
		engine.ErrDenied, engine.ErrNoBucket, engine.ErrRejected, engine.ErrUnsupported,
		engine.ErrInvalid, engine.ErrIssuerRefuses, engine.ErrOutOfOrder,
	}
	if err == nil || errors.As(err, new(*engine.Refusal)) {
		return false
	}
	return !slices.ContainsFunc(answers, func(answer error) bool { return errors.Is(err, answer) })
}
