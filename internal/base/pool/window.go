package pool

import (
	"context"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// These constants govern an adaptive window. A small object takes one round trip whatever its size, so
// throughput depends on running many concurrently. A large object gets its concurrency from its parts.
const (
	// Start is how many items run at first. Only a throttling store makes it fewer.
	Start = 16
	// Most is how many items run at most.
	Most = 256
	// fewest is how many items run however much the store throttles.
	fewest = 4
	// large caps the size with which an item is counted, and room limits the total size of the items in
	// progress. That bounds memory, and the time that a request spends on a slow link.
	large = 1 << 20
	room  = Start * large
	// An item that takes longer than slow shrinks the window: requests are queueing somewhere, and
	// time-limited ones must not expire there.
	slow = 2 * time.Second
	// calm is how long the window keeps its size after it was halved. Throttling in that time is caused by
	// earlier requests.
	calm = time.Second
)

// A window limits the items in progress. Only one goroutine may call enter, but any may call leave.
type window struct {
	adapts bool
	budget int64         // see descriptorBudget
	left   chan struct{} // signals that an item has left

	mu      sync.Mutex
	limit   float64 // of items
	most    int     // items, for which the HTTP client keeps connections
	items   int
	bytes   int64
	held    int64 // the window's part of descriptorsInUse
	lastCut time.Time
}

// newWindow returns a window of n items, or an adaptive one if n is not positive.
func newWindow(n int) *window {
	n = min(n, MaxConcurrency)
	w := &window{adapts: n <= 0, limit: float64(n), most: max(n, Most), left: make(chan struct{}, 1)}
	if w.adapts {
		w.limit = Start
		w.budget = descriptorBudget()
	}
	return w
}

// weight is what an item of size bytes counts as. A negative size is unknown.
func (w *window) weight(size int64) int64 {
	switch {
	case !w.adapts:
		return 0
	case size < 0:
		return large
	}
	return min(size, large)
}

// descriptors is how many descriptors an item of this weight counts as.
func (w *window) descriptors(weight int64) int64 {
	switch {
	case !w.adapts:
		return 0
	case weight == large:
		return perLargeItem
	}
	return perItem
}

// fits reports whether another item may start. The first few need no descriptors to be free, so a window
// never waits for the items of another. The caller holds mu.
func (w *window) fits(weight int64) bool {
	if w.items >= min(int(w.limit), w.most) || w.bytes+weight > room {
		return false
	}
	return !w.adapts || w.items < fewest || descriptorsInUse.Load()+w.descriptors(weight) <= w.budget
}

// hold counts n more descriptors, or fewer if n is negative. The caller holds mu.
func (w *window) hold(n int64) {
	w.held += n
	descriptorsInUse.Add(n)
}

// close returns the descriptors of the items that have not left. Call it when no item is running.
func (w *window) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hold(-w.held)
}

// enter waits until an item fits, and returns how many are then in the window, or 0 if stop was
// closed first.
func (w *window) enter(weight int64, stop <-chan struct{}) int {
	for {
		w.mu.Lock()
		if w.fits(weight) {
			defer w.mu.Unlock()
			w.items++
			w.bytes += weight
			w.hold(w.descriptors(weight))
			return w.items
		}
		w.mu.Unlock()
		select {
		case <-w.left:
		case <-stop:
			return 0
		}
	}
}

// leave ends an item that took this long. Until the store first throttles, each round of items
// doubles the window, or opens it fully if they were very quick. From then on a round adds one item,
// as in TCP.
func (w *window) leave(weight int64, took time.Duration) {
	w.mu.Lock()
	w.items--
	w.bytes -= weight
	w.hold(-w.descriptors(weight))
	switch {
	case !w.adapts:
	case took > slow && w.limit >= Start:
		w.limit = max(w.limit-1, Start)
	case w.lastCut.IsZero() && took <= slow/4:
		w.limit = min(w.limit+Most/Start, Most)
	case w.lastCut.IsZero():
		w.limit = min(w.limit+1, Most)
	case time.Since(w.lastCut) >= calm:
		w.limit = min(w.limit+1/w.limit, Most)
	}
	w.mu.Unlock()
	select {
	case w.left <- struct{}{}:
	default:
	}
}

type windowKey struct{}

// watch returns the context of the window's items. Each connection that their HTTP client discards, because
// it keeps too few, narrows an adaptive window: the next item would only open another.
func (w *window) watch(ctx context.Context) context.Context {
	ctx = context.WithValue(ctx, windowKey{}, w)
	if !w.adapts {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{PutIdleConn: func(err error) {
		if err != nil && strings.Contains(err.Error(), "too many idle") { // net/http exports no such error
			w.mu.Lock()
			defer w.mu.Unlock()
			w.most = max(w.most-1, Start)
		}
	}})
}

// Runs reports whether ctx belongs to an item that a pool is running.
func Runs(ctx context.Context) bool { return ctx.Value(windowKey{}) != nil }

// idleKey has the time that an item has spent in [Idle], as a *time.Duration.
type idleKey struct{}

// Idle calls wait, during which the item of ctx keeps its place in the window but uses no descriptors. Other windows
// may then use them, such as the one that the item is waiting for. The wait does not make the item slow, because it says
// nothing about the store. Only the item's own goroutine may call Idle.
func Idle(ctx context.Context, wait func()) {
	if w, ok := ctx.Value(windowKey{}).(*window); ok {
		hold := func(n int64) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.hold(n)
		}
		hold(-w.descriptors(0))
		defer hold(w.descriptors(0))
	}
	if idle, ok := ctx.Value(idleKey{}).(*time.Duration); ok {
		begun := time.Now()
		defer func() { *idle += time.Since(begun) }()
	}
	wait()
}

// throttledKey has the *atomic.Bool of [WatchThrottling].
type throttledKey struct{}

// WatchThrottling returns a context, and a function that reports whether a request with that context was throttled. The
// error of a call that has timed out may not show that.
func WatchThrottling(ctx context.Context) (_ context.Context, throttled func() bool) {
	seen := new(atomic.Bool)
	return context.WithValue(ctx, throttledKey{}, seen), seen.Load
}

// SlowDown halves the adaptive window in which the item of ctx runs, if there is one. The adapter of a store
// or a table calls it when a request is throttled: the item's own error comes only after all retries.
func SlowDown(ctx context.Context) {
	if seen, ok := ctx.Value(throttledKey{}).(*atomic.Bool); ok {
		seen.Store(true)
	}
	w, ok := ctx.Value(windowKey{}).(*window)
	if !ok || !w.adapts {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.lastCut) >= calm {
		w.limit = max(min(w.limit, float64(w.items))/2, fewest)
		w.lastCut = time.Now()
	}
}
