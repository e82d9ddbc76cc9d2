package engine_test

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// announcingWorker makes g a worker that waits for blocked keys, and returns the waits that it announces.
func (e *workersFixture) announcingWorker() *[]engine.Waiting {
	waits := new([]engine.Waiting)
	e.g = e.worker(engine.Options{AwaitKeys: true, Waiting: func(w engine.Waiting) {
		w.Over = nil
		*waits = append(*waits, w)
	}})
	return waits
}

// timeItemReads returns the times of the next n reads of an item, from the start of fake time.
func (e *workersFixture) timeItemReads(n int) *[]time.Duration {
	times := new([]time.Duration)
	e.next("item", slices.Repeat([]intercept{precededBy(func() { *times = append(*times, time.Since(fakeDate(0))) })}, n)...)
	return times
}

// Only a program that could have waited is told to write later.
func TestBlockedWriteThatDoesNotWait(t *testing.T) {
	later := []engine.Cure{{Kind: engine.CureWriteLater, Until: fakeDate(101)}}
	for name, tt := range map[string]struct {
		options engine.Options
		dryRun  bool
		cures   []engine.Cure
	}{
		"by default":     {engine.Options{}, false, nil},
		"with NoWait":    {engine.Options{AwaitKeys: true, NoWait: true}, false, later},
		"in its dry run": {engine.Options{AwaitKeys: true}, true, later},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.plantAttempts("a", attemptText(100, "*"))
				e.next("item", nil, arrivingAfter(6*time.Second))
				_, err := e.writeWith(e.Context(), e.worker(tt.options), 1, "A", engine.PutOptions{DryRun: tt.dryRun})
				e.refusedWhole(err, engine.Refusal{
					Reason: engine.ErrLeaseHeld, Key: outputKey, URL: outputURL, Offered: e.record(1, engine.Live),
					PossibleFrom: fakeDate(101), Cures: tt.cures, Detail: "retry from 2000-01-01T00:01:41Z on, which is in 1m35s",
				})
			})
		})
	}
}

// The pauses are random, so that blocked writers don't collide again, and grow with the time that has passed.
func TestBlockedWritePausesLongerEachTime(t *testing.T) {
	const us = time.Microsecond
	for random, want := range map[byte][]time.Duration{255: {0, 40_000 * us, 90_000 * us, 152_500 * us}, 127: {0, 20_000 * us, 42_500 * us}} {
		withWorkers(t, func(e *workersFixture) {
			e.g = e.worker(engine.Options{Rand: bytes.NewReader(bytes.Repeat([]byte{random}, 4096))})
			e.plantAttempts("a", attemptText(100, "*"))
			times := e.timeItemReads(len(want))
			e.is(errorOf(e.writeWith(e.within(time.Second), e.g, 1, "A", engine.PutOptions{})), context.DeadlineExceeded)
			e.deeplyEqual(*times, want)
		})
	}
}

// A slow writer may release its attempt long before that is dead.
func TestAwaitedKeyIsReleasedEarly(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		waits := e.announcingWorker()
		e.plantAttempts("a", attemptText(100, "*"))
		var times *[]time.Duration
		var begun time.Duration
		e.next("item", nil, precededBy(func() {
			time.Sleep(6 * time.Second)
			begun = time.Since(fakeDate(0))
			times = e.timeItemReads(10)
		}))
		time.AfterFunc(9*time.Second, func() { e.plantAttempts("a") })
		e.is(e.write(1, "A"), nil)

		const us = time.Microsecond
		e.deeplyEqual(*times, []time.Duration{begun + time.Second, begun + 2_250_000*us, begun + 3_812_500*us})
		e.deeplyEqual(*waits, []engine.Waiting{{
			Key: outputKey, URL: outputURL, Until: fakeDate(101), For: 95 * time.Second,
			Why: "an interrupted write of this key may still be in flight",
		}})
		e.holds(outputKey, "A")
	})
}

// The attempt's death takes two observations to show, and the second is not announced as another wait.
func TestAwaitedKeyIsAnnouncedOnce(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		waits := e.announcingWorker()
		e.plantAttempts("a", attemptText(10, "*"))
		e.takes(11*time.Second, 13*time.Second, func() { e.writes(1, "A", engine.Created) })
		e.deeplyEqual(len(*waits), 1)
	})
}

// After a repair nobody can end the wait early, so it is announced immediately.
func TestWriteAwaitsTheEndOfARepair(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "old", engine.Created)
		e.is(e.repair(100), nil)
		e.g = e.worker(engine.Options{})
		e.takes(0, 0, func() { e.is(e.write(100, "A"), engine.ErrLeaseHeld) })

		waits := e.announcingWorker()
		const wait = (workersWait + 1) * time.Second
		e.takes(wait, wait+time.Second, func() { e.writes(100, "A", engine.Replaced) })
		e.deeplyEqual(*waits, []engine.Waiting{{
			Key: outputKey, URL: outputURL, Until: fakeDate(workersWait + 1), For: wait,
			Why: "the scope has just been repaired or converted, and earlier writes may still be in flight",
		}})
	})
}

func TestErrorEndsTheWaitForAKey(t *testing.T) {
	for name, tt := range map[string]struct {
		happen func(*workersFixture)
		want   error
	}{
		"the item can't be read": {func(e *workersFixture) { e.next("item", failing(engine.ErrDenied)) }, engine.ErrDenied},
		"the fence can't be read": {func(e *workersFixture) {
			time.Sleep(3 * time.Second)
			e.next("read", failing(engine.ErrDenied), failing(engine.ErrDenied), failing(engine.ErrDenied))
		}, engine.ErrDenied},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.g = e.worker(engine.Options{AwaitKeys: true, Waiting: func(engine.Waiting) { tt.happen(e) }})
				e.plantAttempts("a", attemptText(100, "*"))
				e.next("item", nil, arrivingAfter(6*time.Second))
				e.is(e.write(1, "A"), tt.want)
				e.sentOf("item", 3)
			})
		})
	}
}

// A move copies nothing before its source can be deleted. Its dry run does not wait.
func TestMoveAwaitsItsBlockedSource(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.plantAttempts("a", attemptText(20, "*"))
		waits := e.announcingWorker()
		move := func(dryRun bool) error {
			_, _, err := e.g.Move(e.Context(), e.token(2), "out/moved", outputKey, &engine.MoveOptions{DryRun: dryRun})
			return err
		}
		e.is(move(true), engine.ErrLeaseHeld)
		e.deeplyEqual(len(*waits), 0)

		e.next("send", precededBy(func() {
			e.deeplyEqual(len(*waits), 1)
			e.holds(outputKey, "A")
		}))
		e.is(move(false), nil)
		e.holds("out/moved", "A")
		e.holds(outputKey, noObject)
		e.sentOf("send", 2)
	})
}

// A changed item is no reason to wait long, even if the key had none before.
func TestChangedItemIsReadAgainSoon(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		g := e.worker(engine.Options{Rand: bytes.NewReader(bytes.Repeat([]byte{1}, 4096))})
		e.next("head", precededBy(func() { e.another(2, noObject) }))
		e.takes(0, time.Millisecond, func() { e.is(errorOf(g.Delete(e.Context(), e.token(1), outputKey, nil)), engine.ErrStale) })
	})
}
