package s3fence

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/sdkerr"
)

// A waitReport tells the user why an owner waits for requests that may still be applied.
type waitReport struct {
	note func(line string)
	last atomic.Pointer[guard.Waiting]
}

// begin is the callback for [guard.Options.Waiting].
func (r *waitReport) begin(w guard.Waiting) {
	r.last.Store(&w)
	r.note(fmt.Sprintf("waiting up to %v: %s", w.For, w.Why))
}

// explain adds the scope to the error of a context that has ended. If that interrupted a wait, it also adds
// the reason for the wait.
func (r *waitReport) explain(ctx context.Context, err error, scope string) error {
	cut, waited := errors.AsType[*guard.WaitError](err)
	switch w := r.last.Load(); {
	case waited && w != nil:
		return sdkerr.Worded(fmt.Sprintf("own %s: %v while waiting: %s; nothing was written, so try again from %s",
			scope, cut.Err, w.Why, owner.TimeOfDay(cut.PossibleFrom)), err)
	case err != nil && errors.Is(err, ctx.Err()):
		return fmt.Errorf("own %s: %w", scope, err)
	}
	return err
}
