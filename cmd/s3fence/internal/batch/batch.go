// Package batch counts the results of a command over many objects. It decides when the command stops
// early, and which of the errors it ends with.
package batch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	humanize "github.com/dustin/go-humanize"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// A Result is the result for one object.
type Result struct {
	JSON    any    // its JSON line, nil for none
	Text    string // its line of text; an error's text is the error itself
	Outcome string // counted under this name
	Bytes   int64
	Err     error
	File    string // the file to upload
}

// StoreResult implements [pool.StoreResult].
func (r Result) StoreResult() (bool, error) { return r.Err == nil, r.Err }

// An Output shows what a Tally counts. Its methods are called one at a time.
type Output interface {
	// Show prints a result, except for its error. If that fails, it is not called again.
	Show(Result) error
	// Report prints an error.
	Report(error)
	// Hint notes what can be done about the error of a file, or of the whole command if file is "".
	Hint(file string, err error)
}

// A Tally counts the results of one command's objects. It is safe for concurrent use.
type Tally struct {
	Out Output
	URL string
	// Badness orders errors. The worst is the command's; in a tie, that of the object listed first.
	Badness func(error) int
	// Outcomes lists the successful outcomes, in the order in which they are printed. The
	// first few (Always) are printed even if their count is 0.
	Outcomes []string
	Always   int
	Facts    []string // outcomes that change nothing, so a dry run has them too
	DryRun   bool
	Sizes    bool // print the bytes too

	mu        sync.Mutex
	counts    map[string]int
	bytes     int64
	worst     error
	nth       int // the position in the listing of the object with the worst error
	refusals  map[engine.Reason]bool
	broken    bool // Show has failed
	givenUp   bool // the journal can't be written any more
	fencedOut bool // a newer owner has claimed the scope

	unreadable  int     // how many files and directories can't be read
	unreadables []error // the first of their errors
}

// maxUnreadable limits how many are named at the end.
const maxUnreadable = 1000

// Run calls do for all items concurrently. An item that is refused or fails does not stop the others,
// unless failFast is set. An error from items ends it, and so does an outage of the store.
func Run[T any](ctx context.Context, t *Tally, concurrency int, failFast bool, items iter.Seq2[T, error], do func(context.Context, T) Result) {
	type numbered struct {
		Result
		nth int
	}
	more := func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return !t.broken && !t.givenUp && !t.fencedOut && (!failFast || t.worst == nil)
	}
	for r, err := range pool.Run(ctx, concurrency, items, more, func(ctx context.Context, nth int, item T) numbered {
		return numbered{do(ctx, item), nth}
	}) {
		if err != nil {
			t.ended(ctx, err)
			continue
		}
		t.Add(r.nth, r.Result)
	}
}

// Add counts the n-th object and shows its result. It reports whether results can still be shown.
func (t *Tally) Add(n int, r Result) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int{}
	}
	t.counts[r.Outcome]++
	t.bytes += r.Bytes
	if r.Err != nil {
		t.failed(n, r)
	}
	if !t.broken {
		if err := t.Out.Show(r); err != nil {
			t.broken = true
			t.note(n, err)
			t.Out.Report(err)
		}
	}
	return !t.broken
}

func (t *Tally) failed(n int, r Result) {
	t.note(n, r.Err)
	givenUp := errors.Is(r.Err, state.ErrGivenUp)
	switch {
	case errors.Is(r.Err, dirsync.ErrUnreadable): // printed at the end, where people look
		t.Out.Hint(r.File, r.Err)
		t.unreadable++
		if t.unreadable <= maxUnreadable {
			t.unreadables = append(t.unreadables, r.Err)
		}
	case !givenUp || !t.givenUp: // once, although all pending objects have this error
		t.Out.Report(r.Err)
		t.Out.Hint(r.File, r.Err)
	}
	refusal, refused := errors.AsType[*engine.Refusal](r.Err)
	t.givenUp = t.givenUp || givenUp
	t.fencedOut = t.fencedOut || (refused && refusal.Claim != nil)
}

// Transferred counts a result of package dirsync, which r shows. It reports whether to continue.
func (t *Tally) Transferred(ctx context.Context, res dirsync.Result, err error, r Result) bool {
	switch {
	case errors.Is(err, dirsync.ErrNotDeleted): // the reasons were already reported
		t.Out.Report(err)
	case err != nil && res.Key == "" && res.File == "":
		t.ended(ctx, err)
	default:
		return t.Add(res.Nth, r)
	}
	return true
}

// ended records the error that ended the listing.
func (t *Tally) ended(ctx context.Context, err error) {
	if ctx.Err() != nil {
		err = fmt.Errorf("interrupted before all of %s was listed: %w", t.URL, err)
	}
	t.Fail(math.MaxInt-1, err)
}

// Fail reports an error of the whole command, after n objects.
func (t *Tally) Fail(n int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.givenUp || !errors.Is(err, state.ErrGivenUp) {
		t.note(n, err)
		t.Out.Report(err)
		t.Out.Hint("", err)
	}
}

// note keeps the worst error, and the reasons of all.
func (t *Tally) note(n int, err error) {
	was := t.Badness(t.worst)
	is := t.Badness(err)
	if is > was || (is == was && n < t.nth) {
		t.worst = err
		t.nth = n
	}
	if reason := engine.ReasonOf(err); reason != "" {
		if t.refusals == nil {
			t.refusals = map[engine.Reason]bool{}
		}
		t.refusals[reason] = true
	}
}

// The methods below are for the end, when no more results come.

// Worst returns the error to end with, or nil if everything was done.
func (t *Tally) Worst() error { return t.worst }

// Reasons returns nil if everything was done, and otherwise an error that matches every refusal's reason.
func (t *Tally) Reasons() error {
	err := t.worst
	for reason := range t.refusals {
		err = errors.Join(err, reason)
	}
	return err
}

// Counts returns how many objects had each outcome, and their bytes.
func (t *Tally) Counts() (counts map[string]int, bytes int64) {
	counts = map[string]int{}
	maps.Copy(counts, t.counts)
	return counts, t.bytes
}

// Wrote reports whether any object was written.
func (t *Tally) Wrote() bool {
	return slices.ContainsFunc([]engine.Outcome{engine.Created, engine.Replaced, engine.Removed, engine.Adopted, engine.AlreadyApplied},
		func(o engine.Outcome) bool { return t.counts[string(o)] > 0 })
}

// End shows the summary, and then the files that could not be read.
func (t *Tally) End(summary Result) {
	if !t.broken {
		if err := t.Out.Show(summary); err != nil {
			t.note(math.MaxInt, err)
			t.Out.Report(err)
		}
	}
	for _, err := range t.unreadables {
		t.Out.Report(err)
	}
	if more := t.unreadable - len(t.unreadables); more > 0 {
		t.Out.Report(fmt.Errorf("and %d more files and directories that can't be read", more))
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
