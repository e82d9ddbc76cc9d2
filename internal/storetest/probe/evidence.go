package probe

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// A check passes only on evidence. A timeout, throttling, a 5xx or a broken connection is none, and
// [inconclusive] is the only judge of that. The probe then tries again on three levels:
//
//  1. [persist] repeats the request, if the repeat shows what the request would have shown.
//  2. [probe.play] replaces the round, in a check that has rounds.
//  3. [probe.despiteFaults] repeats the check, with other keys.
//
// A check that stays inconclusive leaves the run without a verdict, unless it has a safe fallback.

// Further results that are inconclusive.
var (
	errDelayed  = errors.New("a request was delayed too long for its response to show anything")
	errNoWinner = errors.New("a conflict has left the race without a winner")
	errNoLoser  = errors.New("no writer has lost the race to the winner")
)

// inconclusive reports whether err shows nothing about the store, and may not recur.
func inconclusive(err error) bool {
	if a := judge(err); a != none && a != failed {
		return false
	}
	status, code := statusOf(err)
	lasting := []error{
		context.Canceled, engine.ErrNoBucket, engine.ErrUnreachable, engine.ErrInvalid, sdkerr.ErrNoETag,
		engine.ErrExpired, engine.ErrNotYetValid, engine.ErrNoUpload, errContradictory404, errNoDate, ErrRetention,
	}
	switch {
	case denied(err), tooLarge(err), status == http.StatusUnauthorized, code == "NoSuchBucket", slices.Contains(sdkerr.QuotaCodes, code):
		return false
	case errors.As(err, new(*recurringError)):
		return false
	}
	return !slices.ContainsFunc(lasting, func(e error) bool { return errors.Is(err, e) })
}

// A recurringError is a 5xx that counts as a rejection: every try of a request got it, while the
// controls between the tries passed. Some stores respond in this way to a feature that they lack.
type recurringError struct{ error }

func (e *recurringError) Unwrap() error { return e.error }

// serverError reports whether err is a 5xx other than 501, which says that a feature is missing, and 503.
func serverError(err error) bool {
	status, _ := statusOf(err)
	return status >= 500 && judge(err) == failed && !throttled(err)
}

// throttled reports whether the store has asked for fewer requests.
func throttled(err error) bool {
	status, code := statusOf(err)
	return errors.Is(err, engine.ErrThrottled) || slices.Contains(throttlingCodes, code) ||
		status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
}

// rateLimited reports whether a request got 429, as R2's second write to a key within a second does.
func rateLimited(err error) bool {
	status, _ := statusOf(err)
	return status == http.StatusTooManyRequests
}

// inFlight reports whether a write that got err may have been applied, or may still be.
func inFlight(err error) bool {
	return inconclusive(err) && !rateLimited(err) && !errors.Is(err, engine.ErrNotSent)
}

// maxDelay is how long a request may take if its timing matters.
const maxDelay = 10 * time.Second

// An effect is what a request does to the store.
type effect int

const (
	// reads changes nothing.
	reads effect = iota
	// stages prepares a write or removes leftovers. It does no harm if it is applied twice.
	stages
	// commits changes an object.
	commits
)

// allowedRepeats returns how often a request that got err may be repeated.
func allowedRepeats(e effect, err error) int {
	status, _ := statusOf(err)
	switch {
	case throttled(err):
		return 8 // 4.4 seconds
	case inconclusive(err):
		return 6 // 2.2 seconds
	case judge(err) == conflict: // outside a race, it is the store's answer only if it recurs
		return 4
	case e == reads && status == http.StatusBadRequest: // it may be a RequestTimeout, since a HEAD gets no error code
		return 1
	}
	return 0
}

// persist sends a request, and repeats it for some seconds while the response shows nothing.
//
// A commit without a final response may have been applied, so that its repeat is rejected for that
// reason alone. Only the repeat's success counts then. Otherwise persist returns the earlier error.
func persist[T any](ctx context.Context, p *probe, e effect, send func() (T, error)) (T, error) {
	rule, _ := ctx.Value(repeatRuleKey{}).(*repeatRule)
	var unanswered error
	recurs := rule == nil
	begin := time.Now()
	for try := 0; ; try++ {
		v, err := send()
		recurs = recurs && serverError(err)
		if e == commits && inFlight(err) {
			unanswered = err
		}
		switch {
		case err == nil:
			return v, nil
		case try < allowedRepeats(e, err) && rule.allows(err) && (time.Since(begin) < maxDelay || (recurs && try < faultRepeats)):
		case recurs:
			return v, &recurringError{err}
		case unanswered != nil:
			return v, unanswered
		default:
			return v, err
		}
		if pool.Sleep(ctx, 35*time.Millisecond<<min(try, 5)) != nil {
			return v, err
		}
		recurs = recurs && p.control(ctx, e)
		if rule != nil {
			rule.repeated.Store(true)
		}
	}
}

// control reports whether the store serves a plain request: a read for a read, and otherwise a write.
func (p *probe) control(ctx context.Context, e effect) bool {
	ctx, _ = repeatOnly(ctx, rateLimited)
	if e == reads {
		_, err := p.Store.Head(ctx, p.root+"absent", engine.HeadOptions{})
		return !inconclusive(err)
	}
	_, _, err := p.create(ctx, "control")
	return err == nil
}

// A repeatRule restricts what [persist] repeats. A nil one restricts nothing.
type repeatRule struct {
	only     func(error) bool
	repeated atomic.Bool
}

type repeatRuleKey struct{}

// repeatOnly returns a context whose requests are repeated only after these errors.
func repeatOnly(ctx context.Context, only func(error) bool) (context.Context, *repeatRule) {
	r := &repeatRule{only: only}
	return context.WithValue(ctx, repeatRuleKey{}, r), r
}

func (r *repeatRule) allows(err error) bool { return r == nil || r.only(err) }
