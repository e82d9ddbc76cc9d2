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
	asking *jointCall
	// warned: the user was warned about the value.
	warned atomic.Bool
}

func newFact[T any]() fact[T] { return fact[T]{asking: newJointCall()} }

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
	fetch := func() error {
		at := time.Now()
		v, err := ask(ctx)
		if err == nil {
			f.known.Store(&v)
			f.at.Store(&at)
		}
		return err
	}
	for {
		err := f.asking.do(ctx, func() bool { return f.fresh() != nil }, fetch)
		if err == nil {
			return f.known.Load(), nil
		}
		if err := pause(ctx, err); err != nil {
			return nil, err
		}
	}
}
