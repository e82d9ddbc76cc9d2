// Package pool applies a function to many items with bounded concurrency.
package pool

import (
	"context"
	"iter"
	"sync"
)

// Run calls do for each item, up to n at once, and yields the results in order of
// completion; nth is the item's index in the sequence, from 0. An item's slot is free
// again when the consumer has taken its result, so no more than n results are held, and
// with n of 1 no item starts until the previous result is handled.
//
// more is called before each item. When it returns false or the consumer stops, Run
// starts no more items and waits for those in progress. An error from items, or the end
// of ctx, is yielded with a zero result, and ends the sequence in the same way.
func Run[T, R any](ctx context.Context, n int, items iter.Seq2[T, error], more func() bool, do func(ctx context.Context, nth int, item T) R) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		r := run[T, R]{
			slots: make(chan struct{}, n), jobs: make(chan job[T]), results: make(chan result[R]), left: make(chan struct{}),
			more: more, do: do,
		}
		r.wg.Go(func() { r.feed(ctx, items) })
		go func() {
			r.wg.Wait()
			close(r.results)
		}()
		defer func() { // also when the consumer panics
			close(r.left)
			for range r.results {
				// Discard the results of the items that were in progress.
			}
		}()
		for res := range r.results {
			ok := yield(res.value, res.err)
			if !ok {
				return
			}
			if res.err == nil {
				<-r.slots
			}
		}
	}
}

type job[T any] struct {
	nth  int
	item T
}

type result[R any] struct {
	value R
	err   error
}

type run[T, R any] struct {
	slots   chan struct{} // held by the items in progress
	jobs    chan job[T]
	results chan result[R]
	left    chan struct{} // closed when the consumer has stopped
	more    func() bool
	do      func(context.Context, int, T) R
	wg      sync.WaitGroup
}

// feed hands the items to workers, one worker per slot in use. With a goroutine per item,
// the stack would have to grow again for each item, to tens of KiB in the SDK. That costs
// an eighth of the CPU time of a small object.
func (r *run[T, R]) feed(ctx context.Context, items iter.Seq2[T, error]) {
	defer close(r.jobs)
	nth := 0
	for item, err := range items {
		if err == nil {
			select {
			case r.slots <- struct{}{}:
			case <-r.left:
				return
			}
			err = ctx.Err()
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
		if nth < cap(r.slots) {
			r.wg.Go(func() {
				for j := range r.jobs {
					r.results <- result[R]{value: r.do(ctx, j.nth, j.item)}
				}
			})
		}
		r.jobs <- job[T]{nth, item}
		nth++
	}
}
