package worker

import (
	"context"
	"crypto/rand"
	"fmt"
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
//
// The worker's scope must be a URL, or Do returns [guard.ErrInvalid].
func (w *Worker) Do(ctx context.Context, work func(context.Context, *Job) error) error {
	if w.urlScope() == nil {
		return fmt.Errorf("%w: a job without an event needs a worker whose scope is the URL of its outputs, not a name", guard.ErrInvalid)
	}
	ctx, cancel := withReserve(ctx)
	ctx = engine.WithInvocationEnd(ctx, time.Now().Add(noDeadline))
	defer cancel()
	job, err := w.beginFresh(ctx)
	if err != nil {
		return err
	}
	return job.call(ctx, work)
}

// noDeadline stands in for the deadline of a call that has none, so that a cancellation abandons no request in flight.
const noDeadline = 100 * 365 * 24 * time.Hour

// beginFresh returns a job with a new token, which belongs to no event.
func (w *Worker) beginFresh(ctx context.Context) (*Job, error) {
	tok, err := w.newTokenOfURL(ctx)
	if err != nil {
		return nil, err
	}
	d := &delivery{w: w, keys: make(map[string]keyUse)}
	return d.newJob(tok, rand.Text()), nil
}
