package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	humanize "github.com/dustin/go-humanize"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// show prints a result, except for its error.
func (t *Tally) show(r Result) error {
	t.bar.Object()
	if r.JSON == nil || (!t.reporter.out.JSON && (r.Err != nil || r.Text == "")) {
		return nil //nolint:nilerr // report prints the error
	}
	return t.reporter.out.Say(r.JSON, r.Text)
}

// report prints an error. An interruption ends every pending object, so it is printed only once, at the end.
func (t *Tally) report(err error) {
	t.reporter.NoteError(err)
	if errors.Is(err, context.Canceled) && engine.ReasonOf(err) == "" {
		t.interruption = cmp.Or(t.interruption, err)
		return
	}
	t.reporter.reportLine(err)
}

func (t *Tally) reportInterruption() {
	switch {
	case t.inDoubt > 0:
		t.reporter.reportLine(fmt.Errorf("interrupted: outcome unknown for %d of the objects, which may still change; run the sync again", t.inDoubt))
	case t.interruption != nil:
		t.reporter.reportLine(t.interruption)
	}
}

// ofCommand returns the error of one object as that of the whole command, which may have changed other objects.
func (t *Tally) ofCommand(err error) error {
	mayHaveChanged := (t.Wrote() && !t.DryRun) || t.refusals[engine.ErrOutcomeUnknown]
	if !mayHaveChanged || !errors.Is(err, dirsync.ErrUnwritten) {
		return err
	}
	return sdkerr.Worded(fmt.Sprintf("interrupted before all of %s was done; changes that were already made remain", t.url), err)
}

// hint prints the hints for the worst error, which decides the exit code. The next attempt shows those of any other.
func (t *Tally) hint(worst error) {
	if t.Cures != nil {
		if cures := t.Cures(worst); cures != nil {
			worst = engine.WithCures(worst, cures...)
		}
	}
	t.reporter.hint(t.reporter.Invocation(""), worst)
}

// Finish prints the summary and returns the error to exit with.
func (t *Tally) Finish() error {
	t.bar.End()
	t.bar = nil
	t.worst = t.ofCommand(t.worst)
	t.interruption = t.ofCommand(t.interruption)
	took := time.Since(t.begun)
	j := SummaryJSON{Op: t.op + "-summary", URL: t.url, DryRun: t.DryRun, Counts: t.counts, Millis: took.Milliseconds()}
	j.Outcome = "done"
	if err := t.Worst(); err != nil {
		j.Failure = NewFailure(err)
	}
	if t.Sizes {
		j.Bytes = &t.bytes
	}
	text := fmt.Sprintf("%s: %s in %.1f s", console.Printable(t.url), t, took.Seconds())
	if !t.Token.IsZero() {
		j.TokenText = t.Token.String()
	}
	t.showEnd(Result{JSON: j, Text: text})
	t.reportInterruption()
	worst := t.Worst()
	if worst == nil {
		return nil
	}
	if !t.hinted {
		t.hint(worst)
	}
	return Reported(worst)
}

// SummaryJSON is the last line of a command for many objects.
type SummaryJSON struct {
	Op  string `json:"op"` // the command and "-summary", such as rm-summary
	URL string `json:"url"`
	Failure
	DryRun    bool           `json:"dryrun,omitempty"`
	Counts    map[string]int `json:"counts"` // of objects, by outcome
	Bytes     *int64         `json:"bytes,omitempty"`
	TokenText string         `json:"token_text,omitempty"`
	Millis    int64          `json:"ms"`
}

// showEnd shows the summary, and then the files that could not be read.
func (t *Tally) showEnd(summary Result) {
	if !t.broken {
		if err := t.show(summary); err != nil {
			t.note(math.MaxInt, err)
			t.report(err)
		}
	}
	for _, err := range t.unreadables {
		t.report(err)
	}
	if more := t.unreadable - len(t.unreadables); more > 0 {
		t.report(fmt.Errorf("and %d more files and directories that can't be read", more))
	}
}

// String returns the counts as text. Rare outcomes are there only if they occurred.
func (t *Tally) String() string {
	var parts []string
	show := func(outcome string, always bool) {
		if n := t.counts[outcome]; n > 0 || always {
			// Outcomes that change nothing are the same in a dry run.
			would := t.DryRun && slices.Contains(t.Outcomes, outcome) && !strings.HasPrefix(outcome, "already") && !slices.Contains(t.Facts, outcome)
			parts = append(parts, fmt.Sprintf("%s %d", OutcomeText(outcome, would), n))
		}
	}
	for i, o := range t.Outcomes {
		show(o, i < t.Always)
	}
	show("refused", true)
	show("failed", true)
	show("interrupted", false)
	if t.Sizes {
		parts = append(parts, humanize.IBytes(uint64(t.bytes)))
	}
	return strings.Join(parts, ", ")
}

// OutcomeText returns an outcome in words, as what happened or, in a dry run, would happen.
func OutcomeText(outcome string, dryRun bool) string {
	outcome = strings.ReplaceAll(outcome, "-", " ")
	if dryRun {
		outcome = "would be " + outcome
	}
	return outcome
}
