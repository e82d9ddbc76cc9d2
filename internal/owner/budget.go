package owner

import (
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

const (
	minReserve = time.Second
	maxReserve = 5 * time.Second
)

// A Budget divides the time until a program is killed between its work and the release of its scope.
type Budget struct {
	// Start is when the program asked for the scope, and Deadline is when the program is killed.
	Start, Deadline time.Time
}

// Reserve returns the time that is kept for the release. It also has to cover the writes in flight,
// because a write without a final response makes the next owner wait for minutes.
func (b Budget) Reserve() time.Duration {
	return min(max(b.Deadline.Sub(b.Start)/3, minReserve), maxReserve)
}

// CutOff returns the time from which writes are refused.
func (b Budget) CutOff() time.Time { return b.Deadline.Add(-b.Reserve()) }

// Wait returns the default wait for a lease: half of the time from now until the cut-off.
func (b Budget) Wait() time.Duration {
	return max(time.Until(b.CutOff())/2, 0).Round(time.Millisecond)
}

// Err returns the error of work that has not finished by the cut-off. It matches [engine.ErrCutOff]
// and [context.DeadlineExceeded].
func (b Budget) Err() error {
	const precision = 10 * time.Millisecond
	remaining := max(b.Deadline.Sub(b.Start), 0)
	return fmt.Errorf("%w (%w): the invocation had %v left, and s3fence reserves the last %v to release the scope; if this recurs, raise the function's timeout",
		engine.ErrCutOff, context.DeadlineExceeded, remaining.Round(precision), b.Reserve().Round(precision))
}
