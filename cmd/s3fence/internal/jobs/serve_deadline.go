package jobs

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/s3fence/s3fence/internal/owner"
)

// A deadlineFlag is serve's --deadline, which says when the attached program is killed. Without the
// flag, its methods impose no limit.
//
// A nested Python block repeats the flags of the blocks around it, and the earliest cut-off applies.
// Otherwise the outer block's refusal would unwind a writer that the inner block still lets commit.
type deadlineFlag struct{ budget *owner.Budget }

// Set implements pflag.Value.
func (d *deadlineFlag) Set(text string) error {
	var start, deadline int64
	if _, err := fmt.Sscanf(text, "%d,%d\n", &start, &deadline); err != nil {
		return errors.New("it needs two Unix times in milliseconds; in Python, pass deadline= instead")
	}
	b := owner.Budget{Start: time.UnixMilli(start), Deadline: time.UnixMilli(deadline)}
	if d.budget == nil || b.CutOff().Before(d.budget.CutOff()) {
		d.budget = &b
	}
	return nil
}

// String implements pflag.Value.
func (*deadlineFlag) String() string { return "" }

// Type implements pflag.Value.
func (*deadlineFlag) Type() string { return "START,END" }

// remaining returns the time until the cut-off.
func (d *deadlineFlag) remaining() time.Duration {
	if d.budget == nil {
		return math.MaxInt64
	}
	return time.Until(d.budget.CutOff())
}

// err returns the error of work that is cut off, or nil before the cut-off.
func (d *deadlineFlag) err() error {
	if d.remaining() > 0 {
		return nil
	}
	return d.budget.Err()
}

// defaultWait derives --wait from --deadline, unless --wait was given.
func (f *hostFlags) defaultWait(given bool) {
	if f.deadline.budget != nil && !given {
		f.wait = f.deadline.budget.Wait()
	}
}

// refusingAfterCutOff checks the clock before each request to h, because a timer can fire late.
func (s *server) refusingAfterCutOff(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.flags.deadline.err(); err != nil {
			s.Refuse(r.Context(), err)
		}
		h.ServeHTTP(w, r)
	})
}

// cutOff refuses writes and starts to release the scopes, whatever the program is doing. The port stays
// open, because clients would retry on a closed one.
func (s *server) cutOff(ctx context.Context, h *Host, why error) {
	ctx = context.WithoutCancel(ctx)
	s.Refuse(ctx, why)
	s.report(owner.ResultOf(why, 0))
	s.releasing.Go(func() {
		h.out.WarnUnreleased(ctx, s.StopAndRelease(ctx, why, func(ctx context.Context) (err error) {
			for _, own := range s.owns {
				err = errors.Join(err, own.Close(ctx))
			}
			return err
		}))
	})
	h.out.Log.WarnContext(ctx, why.Error()) // the program may be killed before it gets the error
}
