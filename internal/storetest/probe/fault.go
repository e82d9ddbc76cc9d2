package probe

import (
	"context"
	"errors"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// A check that has ended without evidence starts again with other keys.
//
// A wrong response may come only once in many runs, so a check that has seen one is never repeated.
// Each check must therefore judge a response before it sends its next request. If it goes on after
// a wrong one, it must return that verdict whatever happens afterwards, or clear probe.mayRepeat.

const (
	// faultRepeats is how many times in a row a check or a round is repeated.
	faultRepeats = 3
	// faultPause is the wait before the first repeat. It doubles for each further one.
	faultPause = 250 * time.Millisecond
)

// isFault reports whether a check that err has ended may succeed with other keys.
func isFault(err error) bool {
	if errors.As(err, new(*stepError)) {
		lasting := errors.Is(err, engine.ErrPreconditionFailed) || errors.Is(err, engine.ErrNotFound) || errors.Is(err, sdkerr.ErrNoETag)
		return !lasting && judge(err) != unsupported
	}
	// A silent server has had its two minutes.
	return (inconclusive(err) || serverError(err)) && !errors.Is(err, engine.ErrSilent)
}

// repeats reports whether a check that returns err will be repeated. If not, a check that has a safe
// fallback reports that.
func (p *probe) repeats(err error) bool { return p.mayRepeat && isFault(err) }

// despiteFaults returns a check that is repeated if a fault has ended it before it saw a
// wrong response.
func (p *probe) despiteFaults(check func(context.Context) (finding, error)) func(context.Context) (finding, error) {
	return func(ctx context.Context) (finding, error) {
		note := ""
		for n := 0; ; n++ {
			p.mayRepeat = n < faultRepeats
			f, err := check(ctx)
			wrong := f.verdict != "" && f.verdict != Pass
			if wrong || !p.repeats(err) {
				f.got += note
				return f, err
			}
			note = " (repeated after: " + words(err) + ")"
			if err := pool.Sleep(ctx, faultPause<<n); err != nil {
				return finding{}, err
			}
		}
	}
}

// optional returns a check that is skipped if it stays inconclusive. Writers must rely on nothing
// that it has not shown.
func (p *probe) optional(check func(context.Context) (finding, error)) func(context.Context) (finding, error) {
	return func(ctx context.Context) (finding, error) {
		f, err := check(ctx)
		if inconclusive(err) && !p.repeats(err) {
			return found(Skipped, "could not be tried: %s", words(err)), ctx.Err()
		}
		return f, err
	}
}
