package worker

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// Do takes a new token, and calls work with a job that writes with it. Use it where there is no Lambda event, as in a
// service or a queue consumer. Read the input inside work: on each key, the call that began last then wins, and a retry
// replaces what a failed call wrote. Never write data that was read before Do, because a delayed call would replace
// newer output.
//
// Do fails as an event does: with the error of work, or if work has ignored a failed write or returned during a write.
// [Superseded] is an outcome, and no error. If ctx has a deadline, work gets one that is up to a second earlier, so that
// a write in flight can finish.
//
// Wait for Do to return before the process exits, because an interrupted write blocks its key for some minutes. For
// the same reason, cancelling ctx does not end a request that is in flight, which normally takes at most a minute.
func (w *Worker) Do(ctx context.Context, work func(context.Context, *Job) error) error {
	ctx, cancel := withReserve(ctx)
	ctx = engine.WithInvocationEnd(ctx, time.Now().Add(noDeadline))
	defer cancel()
	tok, err := w.issue(ctx)
	if err != nil {
		return err
	}
	return w.jobWithoutEvent(tok).call(ctx, work)
}

// noDeadline stands in for the deadline of a call that has none, so that a cancellation abandons no request in flight.
const noDeadline = 100 * 365 * 24 * time.Hour

// jobWithoutEvent returns the job for a new token, which belongs to no event.
func (w *Worker) jobWithoutEvent(tok guard.Token) *Job {
	return w.newDelivery().newJob(tok, rand.Text())
}
