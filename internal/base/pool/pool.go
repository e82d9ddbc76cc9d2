// Package pool applies a function to many items with bounded concurrency.
package pool

import (
	"cmp"
	"context"
	"iter"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// MaxConcurrency caps any concurrency that a caller asks for, because queues of that length are allocated
// up front. Programs pass math.MaxInt to mean "no limit".
const MaxConcurrency = 4096

// Run calls do for each item, up to n concurrently, and yields the results in order of completion; nth is the
// item's index in the sequence, from 0. An item's slot is free again when the consumer has taken its result,
// so no more than n results are held, and with n of 1 no item starts until the previous result is handled.
//
// more is called before each item. When it returns false or the consumer stops, Run starts no more items and
// waits for those in progress. An error from items, or the end of ctx, is yielded with a zero result, and
// ends the sequence in the same way. So is an outage of the store, if R is a [StoreResult].
func Run[T, R any](
	ctx context.Context, n int, items iter.Seq2[T, error], more func() bool,
	do func(ctx context.Context, nth int, item T) R,
) iter.Seq2[R, error] {
	return RunSized(ctx, n, items, func(T) int64 { return 0 }, more, do)
}

// RunSized is [Run] for items that transfer size bytes, or an unknown number if that is negative. If n is 0,
// it chooses how many run concurrently: from [Start] up to [Most] while they are small and quick, and fewer
// after [SlowDown], if their HTTP client keeps too few connections, or if the process may open too few files.
func RunSized[T, R any](
	ctx context.Context, n int, items iter.Seq2[T, error], size func(T) int64, more func() bool, do func(ctx context.Context, nth int, item T) R,
) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		r := run[T, R]{
			window: newWindow(n), size: size, jobs: make(chan job[T]), results: make(chan result[R]), left: make(chan struct{}),
			more: more, do: do,
		}
		r.wg.Go(func() { r.feed(r.window.watch(ctx), items) })
		go func() {
			r.wg.Wait()
			close(r.results)
		}()
		defer func() { // also when the consumer panics
			close(r.left)
			for range r.results {
				// Discard the results of the items that were in progress.
			}
			r.window.close()
		}()
		for res := range r.results {
			ok := yield(res.value, res.err)
			if !ok {
				return
			}
			if res.err == nil {
				r.window.leave(res.weight, res.took)
			}
		}
	}
}

type job[T any] struct {
	nth    int
	item   T
	weight int64
}

type result[R any] struct {
	value  R
	err    error
	weight int64
	took   time.Duration
}

type run[T, R any] struct {
	window  *window
	size    func(T) int64
	jobs    chan job[T]
	results chan result[R]
	left    chan struct{} // closed when the consumer has stopped
	more    func() bool
	do      func(context.Context, int, T) R
	breaker breaker
	wg      sync.WaitGroup
}

// feed hands the items to workers, one worker per slot in use. With a goroutine per item,
// the stack would have to grow again for each item, to tens of KiB in the SDK. That costs
// an eighth of the CPU time of a small object.
func (r *run[T, R]) feed(ctx context.Context, items iter.Seq2[T, error]) {
	defer close(r.jobs)
	nth := 0
	workers := 0
	for item, err := range items {
		var weight int64
		var atOnce int
		if err == nil {
			weight = r.window.weight(r.size(item))
			if atOnce = r.window.enter(weight, r.left); atOnce == 0 {
				return
			}
			err = cmp.Or(rules.ExplainLoss(ctx, ctx.Err()), r.breaker.err())
		}
		if err != nil {
			r.results <- result[R]{err: err}
			return
		}
		select {
		case <-r.left:
			return
		default:
		}
		if !r.more() {
			return
		}
		if workers < atOnce {
			workers++
			r.wg.Go(func() {
				var idle time.Duration
				ctx := context.WithValue(ctx, idleKey{}, &idle)
				for j := range r.jobs {
					idle = 0
					begun := time.Now()
					value := r.do(ctx, j.nth, j.item)
					r.breaker.note(value)
					r.results <- result[R]{value: value, weight: j.weight, took: time.Since(begun) - idle}
				}
			})
		}
		r.jobs <- job[T]{nth, item, weight}
		nth++
	}
}
