package pool

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func count(n int, end error) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
		}
		if end != nil {
			yield(0, end)
		}
	}
}

func always() bool { return true }

// Every item is processed once, no more than n at a time, and each result is yielded.
func TestRun(t *testing.T) {
	for _, n := range []int{1, 3, 100} {
		var now, most atomic.Int64
		var got []int
		for r, err := range Run(t.Context(), n, count(50, nil), always, func(_ context.Context, nth, item int) int {
			for m := now.Add(1); ; {
				was := most.Load()
				if was >= m || most.CompareAndSwap(was, m) {
					break
				}
			}
			defer now.Add(-1)
			if nth != item {
				t.Errorf("item %d is number %d", item, nth)
			}
			return item * 2
		}) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, r)
		}
		slices.Sort(got)
		if len(got) != 50 || got[49] != 98 || most.Load() > int64(n) {
			t.Errorf("%d at once: %v, %d at once", n, got, most.Load())
		}
	}
}

// With one at a time, no item starts until the previous result is handled. A caller that
// stops, or returns false from more, therefore knows what has started.
func TestRunEnds(t *testing.T) {
	broken := errors.New("broken")
	ctx, cancel := context.WithCancel(t.Context())
	for _, tt := range []struct {
		name  string
		ctx   context.Context
		items iter.Seq2[int, error]
		more  func(done int) bool
		after func(done int) (leave bool)
		begun int
		err   error
	}{
		{"the consumer leaves", t.Context(), count(10, nil), func(int) bool { return true }, func(n int) bool { return n == 3 }, 3, nil},
		{"no more", t.Context(), count(10, nil), func(done int) bool { return done < 4 }, func(int) bool { return false }, 4, nil},
		{"an error of the items", t.Context(), count(2, broken), func(int) bool { return true }, func(int) bool { return false }, 2, broken},
		{"the context ends", ctx, count(10, nil), func(int) bool { return true }, func(n int) bool {
			if n == 2 {
				cancel()
			}
			return false
		}, 2, context.Canceled},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var begun, done atomic.Int64
			var end error
			for _, err := range Run(tt.ctx, 1, tt.items, func() bool { return tt.more(int(done.Load())) }, func(context.Context, int, int) int {
				begun.Add(1)
				return 0
			}) {
				if err != nil {
					end = err
					continue
				}
				if tt.after(int(done.Add(1))) {
					break
				}
			}
			if int(begun.Load()) != tt.begun || !errors.Is(end, tt.err) {
				t.Errorf("%d began, and then %v; want %d, %v", begun.Load(), end, tt.begun, tt.err)
			}
		})
	}
}

// Run waits for the items that were in progress when the consumer stopped.
func TestRunWaits(t *testing.T) {
	hold, entered := make(chan struct{}), make(chan struct{}, 8)
	var ended atomic.Int64
	for range Run(t.Context(), 4, count(8, nil), always, func(_ context.Context, nth, _ int) int {
		entered <- struct{}{}
		if nth > 0 {
			<-hold
		}
		ended.Add(1)
		return nth
	}) {
		for range 4 {
			<-entered
		}
		close(hold)
		break
	}
	if n := ended.Load(); n != 4 {
		t.Errorf("%d had ended when it was left, want 4", n)
	}
}
