package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A reading is relied on for exactly as long as the option says, and only if it succeeded.
func TestScopeFenceCacheExpires(t *testing.T) {
	for option, lasts := range map[time.Duration]time.Duration{0: time.Second, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f := newScopeFenceCache(option)
			for i, step := range []struct {
				after time.Duration
				err   error
				reads bool
			}{{300 * time.Millisecond, errDown, true}, {0, nil, true}, {lasts, nil, false}, {time.Nanosecond, nil, true}} {
				time.Sleep(step.after)
				read := false
				_, err := f.get(t.Context(), "s", func() (*Record, error) { read = true; return nil, step.err })
				if read != step.reads || !errors.Is(err, step.err) {
					t.Errorf("%s, step %d: read %t, %v", option, i, read, err)
				}
			}
		})
	}
	if _, ok := newScopeFenceCache(math.MaxInt64).known("s"); ok {
		t.Error("a fence that was never read is relied on")
	}
}

// A slow reading neither delays the writes after a claim, nor hides that claim when it ends.
func TestScopeFenceCacheKeepsTheNewerReading(t *testing.T) {
	for _, maxAge := range []time.Duration{time.Hour, EveryWrite} {
		synctest.Test(t, func(t *testing.T) {
			f, claim, answered := newScopeFenceCache(maxAge), &Record{Number: 9}, make(chan struct{})
			go f.get(t.Context(), "s", func() (*Record, error) { <-answered; return nil, nil })
			time.Sleep(time.Second)
			f.note("s", time.Now(), claim)
			if got, err := f.get(t.Context(), "s", func() (*Record, error) { return claim, nil }); got != claim || err != nil {
				t.Errorf("%s: %v, %v", maxAge, got, err)
			}
			close(answered)
			if synctest.Wait(); !f.claimed("s") {
				t.Errorf("%s: the claim is forgotten", maxAge)
			}
		})
	}
}

func TestScopeFenceCacheIsBounded(t *testing.T) {
	f := newScopeFenceCache(0)
	for i := range maxScopes + 1 {
		f.note(fmt.Sprint(i), time.Now(), nil)
	}
	if f.m.Len() != maxScopes {
		t.Errorf("%d readings are kept", f.m.Len())
	}
}

// Writes that need a fact at the same moment share one request, and a known fact takes no lock.
func TestFactIsAskedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFact[int64]()
		var asked atomic.Int64
		get := func() {
			v, err := f.get(t.Context(), nil, func(context.Context) (int64, error) { time.Sleep(time.Second); return asked.Add(1), nil })
			if err != nil || *v != 1 {
				t.Errorf("asked %d times: %v", asked.Load(), err)
			}
		}
		var wg sync.WaitGroup
		wg.Go(get)
		wg.Go(get)
		wg.Wait()
		f.asking.lock(t.Context())
		get()
	})
}

// A write that is interrupted stops waiting for another's request, and makes none of its own.
func TestWaitForAFactIsInterrupted(t *testing.T) {
	f := newFact[int]()
	f.asking.lock(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v, err := f.get(ctx, nil, func(context.Context) (int, error) { return 1, nil })
	if v != nil || !errors.Is(err, context.Canceled) {
		t.Errorf("%v, %v", v, err)
	}
}

// Writes at the same moment share one reading, unless each is to read the fence itself.
func TestScopeFenceCacheSharesAReading(t *testing.T) {
	for maxAge, want := range map[time.Duration]int64{time.Hour: 1, EveryWrite: 2} {
		synctest.Test(t, func(t *testing.T) {
			f := newScopeFenceCache(maxAge)
			var reads atomic.Int64
			var wg sync.WaitGroup
			for range 2 {
				wg.Go(func() {
					f.get(t.Context(), "s", func() (*Record, error) {
						reads.Add(1)
						time.Sleep(time.Second)
						return nil, nil
					})
				})
			}
			wg.Wait()
			if reads.Load() != want {
				t.Errorf("%s: %d readings, want %d", maxAge, reads.Load(), want)
			}
		})
	}
}
