package audit

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// readers runs the concurrent reads of an audit. They share one window, which limits the connections.
type readers struct {
	reads   chan func(context.Context)
	stopped chan struct{} // closed when no read is in progress, and none will start
	running sync.WaitGroup
}

// startReaders returns readers that run n reads at a time, or adapt that number if n is not positive. They stop when ctx ends.
func startReaders(ctx context.Context, n int) *readers {
	r := &readers{reads: make(chan func(context.Context)), stopped: make(chan struct{})}
	reads := func(yield func(func(context.Context), error) bool) {
		for {
			select {
			case read := <-r.reads:
				if !yield(read, nil) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
	do := func(ctx context.Context, _ int, read func(context.Context)) struct{} {
		read(ctx)
		return struct{}{}
	}
	r.running.Go(func() {
		defer close(r.stopped)
		for range pool.Run(ctx, n, reads, func() bool { return true }, do) { //nolint:errcheck // the only error is that of ctx
			// Each read delivers its own result.
		}
	})
	return r
}

// A future is the result of a read that may still be in progress.
type future[T any] struct {
	done, stopped chan struct{}
	value         T
	err           error
}

// start begins read as soon as r has room for it.
func start[T any](ctx context.Context, r *readers, read func(context.Context) (T, error)) *future[T] {
	f := &future[T]{done: make(chan struct{}), stopped: r.stopped}
	select {
	case r.reads <- func(ctx context.Context) {
		defer close(f.done)
		f.value, f.err = read(ctx)
	}:
	case <-ctx.Done():
	}
	return f
}

// wait returns the result of the read, or the error of ctx if that ended before the read began.
func (f *future[T]) wait(ctx context.Context) (none T, err error) {
	select {
	case <-f.done:
	case <-f.stopped:
	}
	select {
	case <-f.done:
		return f.value, f.err
	default:
		return none, ctx.Err()
	}
}

// lookAhead is how many values a [pipe] holds. It is several times the widest adaptive window, so that a slow read does not
// leave the readers idle.
const lookAhead = 1024

// pipe runs produce in the background, and returns what it sends, in order. send blocks while the channel is full, and
// returns false once ctx has ended. The channel is closed when produce returns.
func pipe[T any](ctx context.Context, a *auditor, produce func(send func(T) bool)) <-chan T {
	values := make(chan T, max(lookAhead, a.o.Concurrency))
	a.readers.running.Go(func() {
		defer close(values)
		produce(func(v T) bool {
			if len(values) < cap(values) { // even if ctx has ended, since v may say what had failed until then
				values <- v
				return ctx.Err() == nil
			}
			select {
			case values <- v:
				return true
			case <-ctx.Done():
				return false
			}
		})
	})
	return values
}
