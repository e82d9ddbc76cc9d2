package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// throttleFor throttles the requests of a kind from now on. As a client with its own retries does, each call goes on
// until the throttling or its context ends.
func (e *workersFixture) throttleFor(op string, d time.Duration) {
	end := time.Now().Add(d)
	e.next(op, slices.Repeat([]intercept{func(ctx context.Context, apply func()) error {
		for time.Now().Before(end) {
			pool.SlowDown(ctx)
			if err := pool.Sleep(ctx, time.Second); err != nil {
				return fmt.Errorf("%w: %w", engine.ErrThrottled, err)
			}
		}
		apply()
		return nil
	}}, 1000)...)
}

// asCommand makes g the Guard of a command with -q.
func (e *workersFixture) asCommand() {
	e.g = e.worker(engine.Options{AwaitKeys: true, Logger: slog.New(slog.NewTextHandler(&e.warnings, &slog.HandlerOptions{Level: slog.LevelError}))})
}

// putInWindow writes n keys, four at a time, as the upload of a directory does.
func (e *workersFixture) putInWindow(ctx context.Context, n int) {
	tok, err := e.table.Issue(ctx, workersScope)
	e.is(err, nil)
	put := func(ctx context.Context, nth int, _ int) error {
		return errorOf(e.g.Put(ctx, tok, fmt.Sprint("out/", nth), engine.Bytes(nil), nil))
	}
	for failed, err := range pool.Run(ctx, 4, pool.Items(slices.Values(make([]int, n))), func() bool { return true }, put) {
		e.is(errors.Join(failed, err), nil)
	}
}

// warningsAtRelease returns what the Guard says when its program ends.
func (e *workersFixture) warningsAtRelease() string {
	e.warnings.Reset()
	e.is(e.g.Release(e.Context()), nil)
	return e.warnings.String()
}

func TestThrottledRelease(t *testing.T) {
	const s = time.Second
	background := func(e *workersFixture) context.Context { return e.Context() }
	for name, tt := range map[string]struct {
		command          bool
		ctx              func(*workersFixture) context.Context
		throttled, takes time.Duration
	}{
		"a command outlasts it":          {true, background, 100 * s, 100 * s},
		"a command gives up":             {true, background, time.Hour, 120 * s},
		"a command is interrupted":       {true, func(e *workersFixture) context.Context { return e.cancelledAfter(30 * s) }, time.Hour, 30 * s},
		"half of the time left remains":  {true, func(e *workersFixture) context.Context { return e.within(50 * s) }, time.Hour, 30 * s},
		"a worker goes on to its events": {false, background, time.Hour, 10 * s},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				if tt.command {
					e.asCommand()
				}
				e.throttleFor("release", tt.throttled)
				e.takes(tt.takes, tt.takes, func() { e.is(errorOf(e.writeWith(tt.ctx(e), e.g, 1, "A", engine.PutOptions{})), nil) })
				if tt.takes == tt.throttled {
					e.open()
					e.deeplyEqual(e.warnings.String()+e.warningsAtRelease(), "")
					return
				}
				e.open(attemptText(165, "absent"))
				e.says(errors.New(e.warningsAtRelease()), "1 key is blocked for up to "+(165*s-tt.takes).String())
				e.deeplyEqual(e.warningsAtRelease(), "")
			})
		})
	}
}

// A command does not wait longer for a table that is down.
func TestSilentReleaseIsNotOutlasted(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.asCommand()
		e.next("release", arrivingAfter(time.Minute))
		e.takes(10*time.Second, 10*time.Second, func() { e.writes(1, "A", engine.Created) })
	})
}

// A program's upload of a directory has caused the throttling itself.
func TestWindowOutlastsThrottledReleases(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.throttleFor("release", time.Minute)
		e.putInWindow(e.Context(), 40)
		e.deeplyEqual(e.warnings.String()+e.warningsAtRelease(), "")
	})
}

// Once a release has been retried in vain, the next ones get no extra time until one succeeds.
func TestEndlessThrottlingOfReleases(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.throttleFor("release", time.Hour)
		e.takes(130*time.Second, 130*time.Second, func() { e.putInWindow(e.Context(), 6) })
		e.deeplyEqual(strings.Count(e.warnings.String(), "could not be recorded"), 6)
		time.Sleep(time.Minute) // the first attempts are dead
		e.says(errors.New(e.warningsAtRelease()), "2 keys are blocked")

		time.Sleep(time.Hour)
		e.writes(1, "A", engine.Created)
		e.throttleFor("release", time.Minute)
		e.takes(time.Minute, time.Minute, func() { e.putInWindow(e.Context(), 1) })
	})
}

func TestThrottledSwap(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		rejected := failing(errors.Join(engine.ErrThrottled, engine.ErrNotApplied))
		e.next("swap", slices.Repeat([]intercept{rejected}, 59)...)
		e.is(e.write(1, "A"), nil)
		e.sentOf("release", 1)

		// A call that has used up its time has been retried already.
		e.throttleFor("swap", time.Hour)
		e.is(e.write(2, "B"), pool.ErrGaveUp)
		e.sentOf("swap", 10)
	})
}

func TestRemovalOfItemsSlowsDown(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		const items = 64
		for i := range items {
			e.table.Plant(itemKeyFor(jobIssuerID, fmt.Sprint(i)), engine.ItemAttributes{"version": "a"})
		}
		left := e.leave(workersScope)
		var begun, running atomic.Int64
		e.next("remove", slices.Repeat([]intercept{func(ctx context.Context, apply func()) error {
			defer running.Add(-1)
			if n := running.Add(1); begun.Add(1) > items/2 && n > pool.Start/2 {
				e.Errorf("%d deletes are in progress", n)
			}
			time.Sleep(time.Second)
			pool.SlowDown(ctx)
			apply()
			return nil
		}}, items)...)
		e.is(errorOf(left.RemoveItems(e.Context(), e.table)), nil)
	})
}
