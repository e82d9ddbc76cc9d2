package scope

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// The errors of an [Alert] match one of these.
var (
	ErrRunFailed = errors.New("a run did not succeed")
	ErrNoSuccess = errors.New("no run has succeeded recently")
)

// HasRuns reports whether the scope is one whose runs are recorded, and has not been left.
func (st *ScopeStatus) HasRuns() bool {
	f := st.Fence.Exclusive
	return f != nil && !f.Workers && !engine.IsLeft(f.Claim())
}

// LastResult returns the newest run that is known to have succeeded or not, or nil.
func (st *ScopeStatus) LastResult() *engine.Run {
	i := slices.IndexFunc(st.Runs, func(r engine.Run) bool { return r.Outcome != engine.RunUnknown && r.Outcome != engine.RunUnfinished })
	if i < 0 {
		return nil
	}
	return &st.Runs[i]
}

// DescribeRun says how r has ended, as the predicate of a sentence about it.
func DescribeRun(r engine.Run) string {
	began := "began at " + r.Owner.Start.UTC().Format(time.RFC3339)
	at := " at " + r.End.UTC().Format(time.RFC3339)
	switch {
	case r.Outcome == engine.RunUnfinished:
		return began + " and has not ended: it is still running, or was killed"
	case r.Outcome == engine.RunReplaced && r.End.IsZero():
		return began + " and was replaced by a newer owner before it recorded an end"
	case r.Outcome == engine.RunReplaced:
		return "was replaced by a newer owner, and ended" + at
	case r.Outcome == engine.RunUnknown:
		return "ended with an unknown result" + at
	case r.Exit != 0:
		return fmt.Sprintf("failed with exit code %d%s", r.Exit, at)
	}
	return string(r.Outcome) + at
}

// An Alert decides whether the runs of some scopes need attention. It uses the store's clock, except to find a heartbeat [Stopped].
type Alert struct {
	// MaxAge is how recently a run must have succeeded, and how long a run may stay unfinished.
	MaxAge time.Duration
	// URL, unless empty, is the prefix under which that run must have succeeded. The status of a bucket or of a root
	// also has scopes that only keep their fence there.
	URL string

	recent      bool
	lastSuccess time.Time
	// hasJob is set if a scope under URL records runs. workers is the prefix of a shared scope there, if any.
	hasJob  bool
	workers string
}

// Check notes a scope's last success. It returns [ErrRunFailed] if the scope's newest run is overdue or has lost its
// heartbeat, or if its last known result is not a success.
func (a *Alert) Check(st ScopeStatus) error {
	f := st.Fence.Exclusive
	if f == nil || engine.IsLeft(f.Claim()) {
		return nil
	}
	selected := a.URL == "" || slices.ContainsFunc(f.Owns, func(owned string) bool { return scopename.Overlap(owned, a.URL) })
	if f.Workers {
		if selected {
			a.workers = f.Owns[0]
		}
		return nil
	}
	cutOff := f.Date.Add(-a.MaxAge)
	if selected {
		a.hasJob = true
		if st.LastSuccess.After(a.lastSuccess) {
			a.lastSuccess = st.LastSuccess
		}
		a.recent = a.recent || (!st.LastSuccess.IsZero() && !st.LastSuccess.Before(cutOff))
	}
	run := st.LastResult()
	unfinished := len(st.Runs) > 0 && st.Runs[0].Outcome == engine.RunUnfinished
	dead := unfinished && st.hasLostLease(st.Runs[0])
	if dead || (unfinished && st.Runs[0].Owner.Start.Before(cutOff)) {
		run = &st.Runs[0]
	}
	if run == nil || run.Outcome == engine.RunSucceeded {
		return nil
	}
	what := DescribeRun(*run)
	if dead {
		what = "began at " + run.Owner.Start.UTC().Format(time.RFC3339) + " and has not ended, but its heartbeat has stopped"
	}
	return sdkerr.Worded(fmt.Sprintf("run %s of scope %s %s; to clear this, run the job again until it succeeds, or end the scope permanently with s3fence leave",
		run.Owner.Issuer.Label(run.Owner.Number), scopename.Title(st.Scope, f.Owns...), what), ErrRunFailed)
}

// hasLostLease reports whether the heartbeat of an unfinished run has stopped, or a later process has taken the lease without
// a claim, as one does that waits for another scope.
func (st *ScopeStatus) hasLostLease(r engine.Run) bool {
	switch n := st.Lease.Token.Number(); {
	case n < r.Owner.Number: // a run need not have a lease
		return false
	case n == r.Owner.Number:
		return st.HeartbeatStopped
	}
	// A lease that has just been taken may follow the normal end of the run, whose result was read before it.
	return st.HeartbeatStopped || st.Lease.Free() || st.Lease.Beat.After(st.Lease.Since)
}

// End returns [ErrNoSuccess] unless a run of one of the checked scopes has succeeded within MaxAge. where completes the
// words "no run".
func (a *Alert) End(where string) error {
	if a.recent {
		return nil
	}
	last := "no success is recorded; check the URL, and that the job starts and records its result " +
		"(see docs/reference/operations.md#results-of-runs)"
	switch {
	case !a.lastSuccess.IsZero():
		last = "the last success was at " + a.lastSuccess.UTC().Format(time.RFC3339) + "; check that the job starts"
	case a.workers != "" && !a.hasJob:
		last = a.workers + " has a shared scope, whose workers record no runs; check its status without a maximum age, and alert on the workers' failed events"
	}
	return sdkerr.Worded(fmt.Sprintf("no run %s has succeeded in the last %v: %s", where, a.MaxAge, last), ErrNoSuccess)
}
