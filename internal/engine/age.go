package engine

import (
	"context"
	"sync/atomic"
	"time"
)

// age returns how long ago t was. The monotonic clock may stand still while a process is frozen, and
// the wall clock may be adjusted, so age uses whichever has moved further. A wrong wall clock can only
// make a cached value expire early.
func age(t time.Time) time.Duration { return ageAt(time.Now(), t) }

// ageAt returns what the [age] of t was at the later time now.
func ageAt(now, t time.Time) time.Duration {
	return max(now.Sub(t), now.Round(0).Sub(t.Round(0)).Abs())
}

// factMaxAge is how long a fact is cached.
const factMaxAge = time.Minute

// A fact is a cached property of the store. It is fetched when a decision depends on it, and again once it is
// older than factMaxAge. Reading the last value takes no lock, so it never waits for another write's request.
type fact[T any] struct {
	known  atomic.Pointer[T]
	at     atomic.Pointer[time.Time] // when the fetch of known began
	asking gate
	failed atomic.Pointer[error] // the error of the last fetch that failed
	// warned: the user was warned about the value.
	warned atomic.Bool
}

func newFact[T any]() fact[T] { return fact[T]{asking: make(gate, 1)} }

// fresh returns the fact, or nil if it must be fetched.
func (f *fact[T]) fresh() *T {
	if at := f.at.Load(); at != nil && age(*at) <= factMaxAge {
		return f.known.Load()
	}
	return nil
}

// get returns the fact, fetching it if necessary. After an error it calls pause, and retries
// unless pause fails.
func (f *fact[T]) get(ctx context.Context, pause func(context.Context, error) error, ask func(context.Context) (T, error)) (*T, error) {
	for {
		if v := f.fresh(); v != nil {
			return v, nil
		}
		failedBefore := f.failed.Load()
		unlock, err := f.asking.lock(ctx)
		if err != nil {
			return nil, err
		}
		v, err := func() (*T, error) {
			defer unlock()
			return f.fetch(ctx, failedBefore, ask)
		}()
		if err == nil {
			return v, nil
		}
		if err := pause(ctx, err); err != nil {
			return nil, err
		}
	}
}

// fetch makes one attempt, unless another call has made one while the caller waited for asking. Calls share a
// failure too, or they would use up their retries one after another.
func (f *fact[T]) fetch(ctx context.Context, failedBefore *error, ask func(context.Context) (T, error)) (*T, error) {
	if v := f.fresh(); v != nil {
		return v, nil
	}
	if failed := f.failed.Load(); failed != failedBefore {
		return nil, *failed
	}
	at := time.Now()
	v, err := ask(ctx)
	if err != nil {
		if ctx.Err() == nil {
			f.failed.Store(&err)
		}
		return nil, err
	}
	f.known.Store(&v)
	f.at.Store(&at)
	return &v, nil
}
