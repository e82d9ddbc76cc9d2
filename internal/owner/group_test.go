package owner_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

func TestGroupTakesItsLeasesFirst(t *testing.T) {
	withEitherCounter(t, "in the order of the names", func(w *ownerFixture) {
		j := w.job()
		var mu sync.Mutex
		var changes []string
		j.intercept(func(what, scope string) error {
			mu.Lock()
			defer mu.Unlock()
			changes = append(changes, what+" "+scope)
			return nil
		})
		w.is(j.start(third, first, second, third), nil)
		slices.Sort(changes[3:])
		want := []string{"lease " + first, "lease " + second, "lease " + third, "fence " + first, "fence " + second, "fence " + third}
		if !slices.Equal(changes, want) || len(j.Members) != 3 || j.Members[0].Scope.URL != third {
			w.Errorf("the changes are %q, for %d members", changes, len(j.Members))
		}
	})
	withEitherCounter(t, "a held lease records no result", func(w *ownerFixture) {
		w.is(w.job().start(second), nil)
		j := w.job()
		w.is(j.start(first, second, third), engine.ErrLeaseHeld)
		j.end(engine.RunFailed)
		if j.Failed().URL != second || len(w.runs(first)) != 1 || len(w.runs(second)) != 2 || len(w.runs(third)) != 1 {
			w.Errorf("it failed at %s, and the first scope has the runs %v", j.Failed().URL, w.runs(first))
		}
		w.takes(0, 0, func() { w.is(w.job().start(first, third), nil) })
	})
	withEitherCounter(t, "one wait covers all leases", func(w *ownerFixture) {
		brief := w.job()
		w.is(brief.start(first), nil)
		w.is(w.job().start(second), nil)
		time.AfterFunc(8*time.Minute, func() { brief.end(engine.RunSucceeded) })
		j := w.job()
		j.hold.Wait = 10 * time.Minute
		w.takes(j.hold.Wait, j.hold.Wait+groupTTL, func() { w.is(j.take(first, second), engine.ErrLeaseHeld) })
	})
	withEitherCounter(t, "a lease that was free is taken during the wait", func(w *ownerFixture) {
		j := w.job()
		var once sync.Once
		j.intercept(func(_, scope string) error {
			if scope == first {
				once.Do(func() { w.is(w.job().start(second), nil) })
			}
			return nil
		})
		w.is(j.take(first, second), engine.ErrLeaseHeld)
	})
	withEitherCounter(t, "opposite orders take turns", func(w *ownerFixture) {
		var working atomic.Bool
		var all sync.WaitGroup
		for _, urls := range slices.Repeat([][]string{{first, third}, {third, first}}, 2) {
			all.Go(func() {
				j := w.job()
				j.hold.Wait = time.Hour
				j.intercept(func(what, _ string) error {
					if what == "lease" {
						time.Sleep(time.Second) // all jobs are then at their first lease together
					}
					return nil
				})
				if err := j.start(urls...); err != nil || working.Swap(true) {
					w.Errorf("it has not had a turn of its own: %v", err)
					return
				}
				time.Sleep(time.Minute)
				working.Store(false)
				j.end(engine.RunSucceeded)
			})
		}
		w.takes(4*time.Minute, 5*time.Minute, all.Wait)
	})
}

func TestGroupAfterACrash(t *testing.T) {
	withEitherCounter(t, "the waits overlap", func(w *ownerFixture) {
		crashed := w.job()
		w.is(crashed.start(first, second, third), nil)
		w.is(crashed.write(), nil)
		crashed.intercept(func(string, string) error { return engine.ErrDenied })

		j := w.job()
		w.takes(groupTTL/2, groupTTL+time.Second, func() { w.is(j.take(first, second, third), nil) })
		w.takes(100*time.Second, 170*time.Second, func() { w.is(j.claim(), nil) })
		w.is(j.write(), nil)
	})
}

func TestGroupLosesAScope(t *testing.T) {
	takeOver := func(w *ownerFixture, url string) *groupJob {
		newer := w.job()
		newer.hold.TakeOver = true
		w.is(newer.start(url), nil)
		return newer
	}
	for lost, other := range map[string]string{first: third, third: first} {
		name := lost[len("s3://data/") : len(lost)-1]
		withEitherCounter(t, "between the claims, the "+name, func(w *ownerFixture) {
			j := w.job()
			j.hold.TTL = time.Hour // no heartbeat notices the loss
			w.is(j.take(first, third), nil)
			var once sync.Once
			j.intercept(func(what, scope string) error {
				if what == "fence" && scope == other {
					once.Do(func() {
						time.Sleep(time.Second)
						takeOver(w, lost)
					})
				}
				return nil
			})
			w.is(j.claim(), engine.ErrReplaced)
			if j.Failed().URL != lost {
				w.Errorf("the error is about %s", j.Failed().URL)
			}
		})
		withEitherCounter(t, "during its work, the "+name, func(w *ownerFixture) {
			j := w.job()
			w.is(j.start(first, third), nil)
			newer := takeOver(w, lost)
			w.is(newer.write(), nil)
			w.takes(0, groupTTL/2, func() { <-j.Context().Done() })
			loss := context.Cause(j.Context())
			w.is(loss, engine.ErrLeaseLost)
			w.is(j.write(), engine.ErrStale)
			w.is(j.Close(w.Context(), owner.ResultOf(loss, 10)), nil)
			want := engine.RunResult{Outcome: engine.RunReplaced, Exit: 10}
			if there, here := w.runs(lost)[1], w.runs(other)[0]; there.RunResult != want || here.RunResult != want {
				w.Errorf("the results are %v and %v", there, here)
			}
			w.takes(0, 0, func() { w.is(w.job().start(other), nil) })
		})
	}
	withEitherCounter(t, "while it waits for a lease", func(w *ownerFixture) {
		w.is(w.job().start(third), nil)
		// Between two heartbeats, so that the takeover has finished when the job notices it and the test ends.
		time.AfterFunc(time.Minute+time.Second, func() { takeOver(w, first) })
		j := w.job()
		j.hold.Wait = time.Hour
		w.takes(time.Minute, time.Minute+groupTTL, func() { w.is(j.take(first, third), engine.ErrLeaseLost) })
		if j.Failed().URL != first {
			w.Errorf("the error is about %s", j.Failed().URL)
		}
	})
	withEitherCounter(t, "while it waits for requests to expire", func(w *ownerFixture) {
		crashed := w.job()
		w.is(crashed.start(third), nil)
		w.is(crashed.write(), nil)
		crashed.intercept(func(string, string) error { return engine.ErrDenied })
		j := w.job()
		w.is(j.take(first, third), nil)
		time.AfterFunc(time.Second, func() { takeOver(w, first) })
		w.takes(time.Second, groupTTL/2, func() { w.is(j.claim(), engine.ErrLeaseLost) })
	})
}

func TestGroupLapses(t *testing.T) {
	withEitherCounter(t, "while any lease has", func(w *ownerFixture) {
		j := w.job()
		w.is(j.start(first, third), nil)
		for _, cut := range [][]string{{first}, nil, {third}, {first, third}, {first}, nil} {
			j.cutOff(cut...)
			time.Sleep(2 * groupTTL)
			if j.lapsed.Load() != (cut != nil) || j.Context().Err() != nil {
				w.Errorf("without %q, lapsed is %t, and the loss is %v", cut, j.lapsed.Load(), context.Cause(j.Context()))
			}
		}
	})
}
