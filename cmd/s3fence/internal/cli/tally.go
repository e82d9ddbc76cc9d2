package cli

import (
	"fmt"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/batch"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Tally prints the results of one command's objects. It is the batch.Output of the Tally that it embeds.
type Tally struct {
	batch.Tally
	reporter *Reporter
	op       string
	bar      *console.Progress
	begun    time.Time
	Token    engine.Token // taken by this command
	Hints    hint.List    // printed at the end, without duplicates
}

// NewTally starts to count. The caller must call end.
func NewTally(rep *Reporter, op, url string, bar *console.Progress) *Tally {
	t := &Tally{reporter: rep, op: op, bar: bar, begun: time.Now()}
	t.Out = t
	t.URL = url
	t.Badness = badness
	return t
}

// Show implements batch.Output.
func (t *Tally) Show(r batch.Result) error {
	t.bar.Object()
	if r.JSON == nil || (!t.reporter.out.JSON && (r.Err != nil || r.Text == "")) {
		return nil //nolint:nilerr // Report prints the error
	}
	return t.reporter.out.Say(r.JSON, r.Text)
}

// Report implements batch.Output.
func (t *Tally) Report(err error) {
	t.reporter.NoteError(err)
	t.reporter.reportLine(err)
}

// Hint implements batch.Output.
func (t *Tally) Hint(file string, err error) {
	t.Hints.AddError(t.reporter.Invocation(file), err)
}

// Finish prints the summary and returns the error to exit with.
func (t *Tally) Finish() error {
	t.bar.End()
	t.bar = nil
	took := time.Since(t.begun)
	counts, bytes := t.Counts()
	j := SummaryJSON{Op: t.op + "-summary", URL: t.URL, DryRun: t.DryRun, Counts: counts, Millis: took.Milliseconds()}
	j.Outcome = "done"
	if err := t.Worst(); err != nil {
		j.Failure = NewFailure(err)
	}
	if t.Sizes {
		j.Bytes = &bytes
	}
	text := fmt.Sprintf("%s: %s in %.1f s", console.Printable(t.URL), t, took.Seconds())
	if !t.Token.IsZero() {
		j.TokenText = t.Token.String()
		text += "\ntoken " + j.TokenText
	}
	t.End(batch.Result{JSON: j, Text: text})
	t.reporter.PrintHints(&t.Hints, t.Wrote())
	if err := t.Worst(); err != nil {
		return Reported(err)
	}
	return nil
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
