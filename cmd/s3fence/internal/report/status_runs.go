package report

import (
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// Runs says how the last runs of an exclusive scope have ended.
type Runs struct {
	// LastRun has only its result, which is unknown, if the scope has had an owner but no run is recorded.
	LastRun *run `json:"last_run,omitempty"`
	// PreviousRun is the newest run with a known result, unless that is LastRun.
	PreviousRun *run       `json:"previous_run,omitempty"`
	LastSuccess *time.Time `json:"last_success,omitempty"`
}

type run struct {
	Result engine.RunOutcome `json:"result"`
	Exit   int               `json:"exit,omitempty"`
	Token  int64             `json:"token,omitempty"`
	Number string            `json:"number,omitempty"`
	Start  *time.Time        `json:"start,omitempty"`
	End    *time.Time        `json:"end,omitempty"`

	text string
}

func newRuns(st scope.ScopeStatus) (j Runs) {
	if !st.HasRuns() || st.Fence.Exclusive.Number == 0 {
		return j
	}
	j.LastSuccess = When(st.LastSuccess)
	if len(st.Runs) == 0 {
		j.LastRun = &run{Result: engine.RunUnknown, text: string(engine.RunUnknown)}
		return j
	}
	j.LastRun = newRun(st.Runs[0])
	if known := st.LastResult(); known != nil && known != &st.Runs[0] {
		j.PreviousRun = newRun(*known)
	}
	return j
}

func newRun(r engine.Run) *run {
	o := r.Owner
	return &run{
		Result: r.Outcome, Exit: r.Exit, Token: o.Number, Number: Number(o.Issuer, o.Number), Start: When(o.Start), End: When(r.End),
		text: o.Issuer.Label(o.Number) + ": " + scope.DescribeRun(r),
	}
}

// Failed reports whether the last run has failed or was replaced.
// After a run with an unknown result, the one before it counts.
func (j Runs) Failed() bool {
	if j.lastIs(engine.RunUnknown) && j.PreviousRun != nil {
		return j.PreviousRun.Result != engine.RunSucceeded
	}
	return j.lastIs(engine.RunFailed) || j.lastIs(engine.RunReplaced)
}

// Unfinished reports whether the last run is still running, or was killed.
func (j Runs) Unfinished() bool { return j.lastIs(engine.RunUnfinished) }

func (j Runs) lastIs(result engine.RunOutcome) bool {
	return j.LastRun != nil && j.LastRun.Result == result
}

// rows calls row for each line of text.
func (j Runs) rows(row func(name, value string)) {
	if j.LastRun != nil {
		row("last run", j.LastRun.text)
	}
	shown := j.lastIs(engine.RunSucceeded)
	if j.PreviousRun != nil {
		row("previous", j.PreviousRun.text)
		shown = j.PreviousRun.Result == engine.RunSucceeded
	}
	if j.LastSuccess != nil && !shown {
		row("succeeded", "last at "+j.LastSuccess.Format(time.RFC3339))
	}
}

// runOf returns the run of one of the scope's owners. It is zero if that owner was no run.
func runOf(st scope.ScopeStatus, o engine.Owner) engine.Run {
	for _, r := range st.Runs {
		if r.Owner.Issuer == o.Issuer && r.Owner.Number == o.Number {
			return r
		}
	}
	return engine.Run{}
}

// ending returns what the row of an owner adds about its run r, which may be zero.
func ending(r engine.Run) string {
	if r.Outcome == "" {
		return ""
	}
	text := "; " + string(r.Outcome)
	if r.Exit != 0 {
		text += fmt.Sprintf(" (exit code %d)", r.Exit)
	}
	if !r.End.IsZero() {
		text += ", ended " + r.End.UTC().Format(time.RFC3339)
	}
	return text
}
