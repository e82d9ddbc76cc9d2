package engine_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// beginRun claims the scope "job" as a run in a new process.
func (e *exclusiveFixture) beginRun(n int64) *engine.RunRecorder {
	e.Helper()
	g, run := e.as("cron"), engine.NewRunRecorder("job")
	run.Watch(g)
	_, err := g.Claim(e.Context(), e.token(n), nil)
	e.is(err, nil)
	return run
}

func (e *exclusiveFixture) endRun(run *engine.RunRecorder, outcome engine.RunOutcome) {
	e.Helper()
	e.is(run.End(e.Context(), engine.RunResult{Outcome: outcome}), nil)
}

// hasRuns compares the runs, newest first, and the second of the last success, which is negative if there is none.
func (e *exclusiveFixture) hasRuns(want string, lastSuccess int) engine.History {
	e.Helper()
	h, err := e.guard(nil).History(e.Context(), "", "job")
	e.is(err, nil)
	var runs []string
	for _, r := range h.Runs {
		runs = append(runs, fmt.Sprint(r.Owner.Number, " ", r.Outcome))
	}
	if got := strings.Join(runs, ", "); got != want {
		e.Errorf("the runs are %q, want %q", got, want)
	}
	if h.LastSuccess.IsZero() != (lastSuccess < 0) || (lastSuccess >= 0 && !h.LastSuccess.Equal(fakeDate(lastSuccess))) {
		e.Errorf("the last success is at %v, want second %d", h.LastSuccess, lastSuccess)
	}
	return h
}

func TestRunEndsWithOnePut(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		run := e.beginRun(1)
		e.hasRuns("1 unfinished", -1)
		time.Sleep(6 * time.Hour)
		e.deeplyEqual(e.sortedRequests("", func() { e.endRun(run, engine.RunSucceeded) }), []string{"put " + jobOwnersKey})
		e.is(e.beginRun(2).End(e.Context(), engine.RunResult{Outcome: engine.RunFailed, Exit: 3}), nil)
		last := e.hasRuns("2 failed, 1 succeeded", 6*3600).Runs[0]
		if last.Exit != 3 || !last.End.Equal(fakeDate(6*3600)) {
			e.Errorf("the last run is %+v", last)
		}
	})
}

func TestOlderRunThatEndsLate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		older, newer, recorded engine.RunOutcome
		lastSuccess            int
	}{
		{engine.RunSucceeded, engine.RunFailed, engine.RunReplaced, -1},
		{engine.RunSucceeded, engine.RunSucceeded, engine.RunReplaced, 20},
		{engine.RunFailed, engine.RunSucceeded, engine.RunFailed, 20},
		{engine.RunReplaced, engine.RunFailed, engine.RunReplaced, -1},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			older := e.beginRun(1)
			time.Sleep(10 * time.Second)
			newer := e.beginRun(2)
			e.hasRuns("2 unfinished, 1 replaced", -1)
			time.Sleep(10 * time.Second)
			e.endRun(newer, c.newer)
			time.Sleep(time.Hour)
			e.endRun(older, c.older)
			e.hasRuns(fmt.Sprintf("2 %s, 1 %s", c.newer, c.recorded), c.lastSuccess)
		})
	}
}

func TestNewerRunDuringTheEndOfAnOlderOne(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		older := e.beginRun(1)
		e.aheadOfFirst("put", jobOwnersKey, func() {
			time.Sleep(time.Second)
			newer := e.beginRun(2) // after the older run's release
			time.Sleep(2 * time.Second)
			e.endRun(newer, engine.RunFailed)
		})
		e.endRun(older, engine.RunSucceeded)
		e.hasRuns("2 failed, 1 succeeded", 0)
	})
}

func TestFullListKeepsTheLastResult(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.endRun(e.beginRun(1), engine.RunSucceeded)
		e.endRun(e.beginRun(2), engine.RunFailed)
		e.endRun(e.beginRun(3), engine.RunUnknown)
		e.endRun(e.beginRun(4), engine.RunUnknown)
		for n := range int64(150) {
			e.claimAs("operator", e.token(5+n))
		}
		h := e.hasRuns("4 unknown, 2 failed", 0)
		if len(h.Owners) != 100 || h.Owners[0].Number != 154 || h.Owners[97].Number != 57 {
			e.Errorf("%d owners: %v", len(h.Owners), h.Owners)
		}
	})
}

// A writer that doesn't know the fields of runs drops them when it adds an owner.
func TestRunThatHasLostItsMark(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		run := e.beginRun(1)
		e.claimAs("earlier release", e.token(2))
		_, text := e.plain(jobOwnersKey)
		e.overwrite(jobOwnersKey, regexp.MustCompile(`,"run":true`).ReplaceAllString(text, ""), nil)
		e.endRun(run, engine.RunSucceeded)
		e.hasRuns("", -1)
	})
}

// A list without a fence would be the trace of a lost scope.
func TestRunDoesNotRecreateADeletedList(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		run := e.beginRun(1)
		e.is(e.store.Delete(e.Context(), jobOwnersKey), nil)
		e.endRun(run, engine.RunSucceeded)
		_, err := e.store.Head(e.Context(), jobOwnersKey, engine.HeadOptions{})
		e.is(err, engine.ErrNotFound)
	})
}

func TestRunWhoseStartWasNotRecorded(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.endRun(e.beginRun(1), engine.RunSucceeded)
		e.denyUnder("put", jobOwnersKey)
		run := e.beginRun(2)
		e.is(run.End(e.Context(), engine.RunResult{Outcome: engine.RunFailed}), engine.ErrDenied)
		e.store.SwapBefore(nil)
		e.endRun(run, engine.RunFailed)
		e.hasRuns("2 failed, 1 succeeded", 0)
	})
}

// Otherwise a process that was refused, or has joined the owner, could overwrite the owner's result.
func TestRunThatDidNotRaiseTheFence(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.endRun(e.beginRun(2), engine.RunSucceeded)
		for n, want := range map[int64]error{1: engine.ErrStale, 2: nil} {
			g, run := e.as("late"), engine.NewRunRecorder("job")
			run.Watch(g)
			_, err := g.Claim(e.Context(), e.token(n), nil)
			e.is(err, want)
			e.endRun(run, engine.RunFailed)
		}
		e.hasRuns("2 succeeded", 0)
	})
}

func TestResultOfALaterRelease(t *testing.T) {
	t.Parallel()
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.endRun(e.beginRun(1), "skipped")
		e.hasRuns("1 unknown", -1)
	})
}
