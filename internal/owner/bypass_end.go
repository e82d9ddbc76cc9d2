package owner

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// Bypasses are what a [BypassCheck] has found.
type Bypasses struct {
	// Count is the number of objects that were written without s3fence, and URLs names some of them.
	Count int64
	URLs  []string
	// Cause, unless nil, says why there may be more.
	Cause error
}

// Incomplete returns the error of a check that did not finish, or nil.
func (b Bypasses) Incomplete() error {
	if b.Cause == nil {
		return nil
	}
	return fmt.Errorf("the check for writes that bypassed s3fence is incomplete: %w", b.Cause)
}

// Blocked reports whether the check did not finish because the role lacks a permission, or because a prefix is hidden.
// That fails the job, since every later run would go unchecked too. Any other cause fails only a job with a complete check.
func (b Bypasses) Blocked() bool { return blocksCheck(b.Cause) }

func blocksCheck(cause error) bool { return sdkerr.IsDenial(cause) || errors.Is(cause, errHidden) }

var errCheckOutOfTime = errors.New("it ran out of time; raise the function's timeout")

// End looks for objects that were written without s3fence, and names up to limit.
//
// A job that was stopped, or whose ctx has ended, may have bypassed s3fence too. But someone is waiting for it to end, so
// unless its check is complete, that gets [StopTimeout]. With a budget, half of the reserve is left for the release.
func (c *BypassCheck) End(ctx context.Context, stopped bool, limit int) (b Bypasses) {
	if c == nil {
		return b
	}
	var cancel context.CancelFunc
	if !c.Complete && (stopped || ctx.Err() != nil) {
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), StopTimeout)
		defer cancel()
	}
	if c.Budget != nil {
		ctx, cancel = context.WithDeadlineCause(ctx, c.Budget.Deadline.Add(-c.Budget.Reserve()/2), errCheckOutOfTime)
		defer cancel()
	}
	b.Count, b.URLs, b.Cause = c.findAll(ctx, limit)
	if b.Cause != nil && !b.Blocked() && errors.Is(context.Cause(ctx), errCheckOutOfTime) {
		b.Cause = errCheckOutOfTime
	}
	return b
}
