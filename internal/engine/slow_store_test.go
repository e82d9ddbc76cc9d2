package engine_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// putConcurrently writes 48 keys, and returns the fake time that it took. Each write must end with want.
func putConcurrently(t *testing.T, g *engine.Guard, want error) time.Duration {
	begun := time.Now()
	var wg sync.WaitGroup
	for i := range 48 {
		wg.Go(func() {
			if err := tryPut(t, g, 1, fmt.Sprint(i), "x", nil); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
	wg.Wait()
	return time.Since(begun)
}

func TestSlowReadsOfTheFenceAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const head = 1100 * time.Millisecond
		m := mems3.New()
		g := newGuard(m)
		mustPut(t, g, 1, "first", "", nil)
		time.Sleep(time.Minute)
		m.Before = func(op, _ string) error {
			if op != "put" {
				time.Sleep(head)
			}
			return nil
		}
		scopeOf(m).root.Before = m.Before
		if took := putConcurrently(t, g, nil); took > 3*head {
			t.Errorf("it took %s", took)
		}
	})
}

// A slow read that began too long before a write asked for it may have missed a repair.
func TestWaiterDoesNotUseAnOldReadOfTheFence(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		time.Sleep(time.Minute)
		e.next("read", followedBy(func() { time.Sleep(5 * time.Second) }))
		var first sync.WaitGroup
		first.Go(func() { _, _ = e.g.Put(e.Context(), e.token(1), "out/first", engine.Bytes(nil), nil) })
		defer first.Wait()
		time.Sleep(time.Second / 2)
		e.is(e.repair(2), nil)
		time.Sleep(3 * time.Second)
		e.is(e.write(1, "A"), engine.ErrStale)
	})
}

func TestWritersRetryConcurrently(t *testing.T) {
	const oneWrite = 19 * time.Second // ten slow attempts, and the pauses between them
	fail := func() error {
		time.Sleep(time.Second)
		return errLost
	}
	for what, breakIt := range map[string]func(*mems3.Store, *engine.Options){
		"profile": func(_ *mems3.Store, o *engine.Options) {
			o.Profile = func(context.Context) (engine.Profile, error) { return engine.Profile{}, fail() }
		},
		"fence": func(m *mems3.Store, _ *engine.Options) {
			scopeOf(m).root.Before = func(string, string) error { return fail() }
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			o := engine.Options{Backoff: func(int) time.Duration { return time.Second }}
			breakIt(m, &o)
			if took := putConcurrently(t, sharing(m, o), errLost); took > 2*oneWrite {
				t.Errorf("without the %s, it took %s", what, took)
			}
		})
	}
}

func TestCancelledReadOfTheProfileFailsNoOtherWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := sharing(mems3.New(), engine.Options{MaxAttempts: 1, Profile: func(ctx context.Context) (engine.Profile, error) {
			time.Sleep(time.Minute / 2)
			return testProfile(), ctx.Err()
		}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go g.Put(ctx, token(t, 1), "cancelled", engine.Bytes(nil), nil)
		synctest.Wait()
		mustPut(t, g, 1, "k", "x", nil)
	})
}
