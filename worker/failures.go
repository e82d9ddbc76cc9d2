package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// Accept lets the event succeed although the write that returned err has failed. Its output is then missing or
// out of date, and the event is not redelivered. err may wrap or join the errors of several writes. Accept ignores
// any other error, and nil.
//
// Otherwise a failed write fails its event even if the handler returns nil, unless the write's own IfETag or
// CreateOnly was the cause, or the handler has written the key since. A failed [Job.Update] always counts,
// because a later update of the key may make a different change.
func (j *Job) Accept(err error) {
	switch err := err.(type) { //nolint:errorlint // errors.As would find only the first write
	case *failedWrite:
		err.accepted.Store(true)
	case interface{ Unwrap() error }:
		j.Accept(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, joined := range err.Unwrap() {
			j.Accept(joined)
		}
	}
}

// A failedWrite is the error of a write that fails its event, unless the handler accepts it.
type failedWrite struct {
	error
	url      string
	isUpdate bool
	accepted atomic.Bool
}

func (f *failedWrite) Unwrap() error { return f.error }

// A writeWatch follows the writes of the handler of one event.
type writeWatch struct {
	// group is nil unless the event is a message of a FIFO queue.
	group *engine.EventGroup

	mu         sync.Mutex
	inProgress int
	failed     []*failedWrite
}

// writeWatchKey is the context key of the handler's *writeWatch, for the jobs that the handler begins itself.
type writeWatchKey struct{}

// writeWatchOf returns nil outside a handler.
func writeWatchOf(ctx context.Context) *writeWatch {
	watch, _ := ctx.Value(writeWatchKey{}).(*writeWatch)
	return watch
}

// watchWrites calls a handler, and returns an error if it has failed or left a write undone.
func watchWrites(ctx context.Context, group *engine.EventGroup, handle func(context.Context) error) error {
	watch := &writeWatch{group: group}
	if err := handle(context.WithValue(ctx, writeWatchKey{}, watch)); err != nil {
		return err
	}
	watch.mu.Lock()
	defer watch.mu.Unlock()
	for _, f := range watch.failed {
		if !f.accepted.Load() {
			return fmt.Errorf("the handler ignored a failed write of %s, and did not accept it: %w", f.url, f.error)
		}
	}
	if watch.inProgress > 0 {
		return fmt.Errorf("%w: the handler returned while a write was in progress: wait for all writes in the handler", guard.ErrInvalid)
	}
	return nil
}

// forgetFailures prepares for a second call of the handler, which stands alone, as a redelivery would.
func (w *writeWatch) forgetFailures() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed = nil
}

// A watchedWrite is one call of a job's write method. Its watch is nil outside a handler, and for a dry run.
type watchedWrite struct {
	worker   *Worker
	watch    *writeWatch
	url      string
	opts     engine.PutOptions
	isUpdate bool
}

// startWrite notes that a write of key is in progress. o are the handler's options.
func (j *Job) startWrite(ctx context.Context, key string, o engine.PutOptions) *watchedWrite {
	watch := cmp.Or(j.watch, writeWatchOf(ctx))
	if watch == nil || o.DryRun {
		return &watchedWrite{worker: j.w}
	}
	watch.mu.Lock()
	defer watch.mu.Unlock()
	watch.inProgress++
	return &watchedWrite{worker: j.w, watch: watch, url: j.w.g.Store().URL(key), opts: o}
}

// end records the write's result, and returns the error for the handler.
func (w *watchedWrite) end(err error) error {
	err = w.worker.showURL(err)
	if w.watch == nil || isFailedCondition(w.opts, err) {
		w.abandon()
		return err
	}
	w.watch.mu.Lock()
	defer w.watch.mu.Unlock()
	w.watch.inProgress--
	if err == nil {
		w.watch.failed = slices.DeleteFunc(w.watch.failed, func(f *failedWrite) bool { return f.url == w.url && !f.isUpdate })
		return nil
	}
	f := &failedWrite{error: err, url: w.url, isUpdate: w.isUpdate}
	w.watch.failed = append(w.watch.failed, f)
	return f
}

// abandon ends a write that was not made by the handler's own decision.
func (w *watchedWrite) abandon() {
	if w.watch == nil {
		return
	}
	w.watch.mu.Lock()
	defer w.watch.mu.Unlock()
	w.watch.inProgress--
}

// isFailedCondition reports whether err only says that a condition of the handler's own did not hold.
func isFailedCondition(o engine.PutOptions, err error) bool {
	switch {
	case !o.CreateOnly && o.IfETag == "":
		return false
	case errors.Is(err, guard.ErrOutcomeUnknown), errors.Is(err, engine.ErrRejected): // these can wrap any error
		return false
	}
	return errors.Is(err, guard.ErrExists) || errors.Is(err, guard.ErrPreconditionFailed)
}
