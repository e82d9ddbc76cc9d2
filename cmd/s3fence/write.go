package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/batch"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
)

// writeJSON is the JSON of the commands that write, one for each object. It is a
// contract, described in docs/reference/json.md.
type writeJSON struct {
	Op  string `json:"op"`
	URL string `json:"url"`
	// Source is set by cp and mv.
	Source string `json:"source,omitempty"`
	failure
	DryRun bool `json:"dryrun,omitempty"`
	fenceJSON
	TokenText  string     `json:"token_text,omitempty"`
	Held       *fenceJSON `json:"held,omitempty"`
	ScopeFence *fenceJSON `json:"scope_fence,omitempty"`
	MayHave    bool       `json:"may_have_applied,omitempty"`
	Possible   *time.Time `json:"possible_from,omitempty"`
	Settled    *time.Time `json:"settled_from,omitempty"`
	ETag       string     `json:"etag,omitempty"`
	ETagKind   string     `json:"etag_kind,omitempty"`
	VersionID  string     `json:"version_id,omitempty"`
	Simulated  bool       `json:"sse_simulated,omitempty"`
	Bytes      *int64     `json:"bytes,omitempty"`
	Requests   int        `json:"requests,omitempty"`
}

// newHeld returns the JSON of r, without the scope and issuer if both match the offered record.
func newHeld(r *engine.Record, offered engine.Record) *fenceJSON {
	if r == nil {
		return nil
	}
	h := newFenceJSON(r)
	if r.Scope == offered.Scope && r.Issuer == offered.Issuer {
		h.Scope = ""
		h.Issuer = ""
	}
	return &h
}

func (j *writeJSON) fill(res engine.Result, err error) {
	if err != nil {
		j.failure = newFailure(err)
	}
	if res.Outcome != "" { // even with an error: the write was applied
		j.Outcome = string(res.Outcome)
	}
	j.fenceJSON = newFenceJSON(&res.Record)
	if j.Token > 0 {
		j.Bytes = &res.Bytes
	}
	j.Held = newHeld(res.Previous, res.Record)
	var refusal *engine.Refusal
	if errors.As(err, &refusal) {
		j.Held = newHeld(refusal.Held, res.Record)
		j.MayHave = refusal.MayHaveApplied
		j.ScopeFence = newHeld(refusal.Claim, res.Record)
		j.Possible = report.When(cmp.Or(refusal.NewProcessFrom, refusal.PossibleFrom))
		j.Settled = report.When(refusal.SettledFrom)
	}
	if res.Waiting != nil {
		j.Possible = report.When(res.Waiting.Until)
	}
	if w := new(engine.WaitError); errors.As(err, &w) {
		j.Possible = report.When(w.PossibleFrom)
	}
	j.ETag = res.ETag
	j.ETagKind = string(res.ETagKind)
	j.VersionID = res.VersionID
	j.Requests = res.Requests
	j.Simulated = res.SSESimulated
}

// describe describes the result of a write.
func describe(res engine.Result, dry bool) string {
	outcome := batch.OutcomeText(string(res.Outcome), dry)
	if held := res.Previous; res.Outcome == engine.AlreadyFenced && held != nil { // the object keeps its own record
		res.Record = *held
		res.Previous = nil
		outcome = batch.OutcomeText(string(res.Outcome), false)
	}
	if w := res.Waiting; w != nil {
		then := cmp.Or(map[engine.Outcome]string{engine.Created: "create", engine.Removed: "delete", engine.Adopted: "adopt"}[res.Outcome], "replace")
		outcome = fmt.Sprintf("would wait %s, then %s", w.For.Round(time.Second), then)
	}
	s := fmt.Sprintf("%s %s: token %s (scope %s)", outcome, console.Printable(res.URL), res.Record.Label(), res.Record.Scope)
	if res.Record.State == engine.Live { // a tombstone's size means nothing to users
		s += ", " + report.Count(res.Bytes, "byte")
	}
	if res.Previous != nil {
		s += fmt.Sprintf(", previously token %s", res.Previous.Label())
		if res.Previous.Scope != res.Record.Scope { // so the numbers say nothing about the order
			s += " of another scope"
		}
	}
	if res.SSESimulated {
		s += ", encryption only simulated"
	}
	return s
}

// A verb is a guarded write of an existing object: a deletion or an adoption.
type verb struct {
	op     string // in JSON
	doing  string // for the progress
	dryRun bool
	opts   engine.PutOptions // encryption
	// check, unless nil, may refuse the URL before a token is taken.
	check func(ctx context.Context, g *engine.Guard, at location) error
	write func(ctx context.Context, g *engine.Guard, tok engine.Token, key string) (engine.Result, error)

	// With -r: keys yields the objects under a key, outcomes are the ones to count, and
	// gone is the outcome of an object that no longer exists.
	keys     func(ctx context.Context, g *engine.Guard, key string) iter.Seq2[string, error]
	outcomes []string
	gone     string
	// needsKeys is set if keys yields ErrNotFound when there are no objects.
	needsKeys bool
	recovers  bool // keys yields deleted objects
	// after, unless nil, is called if the writes of all keys have succeeded. Its error fails the command.
	after func(ctx context.Context, at location) error
}

// refuses returns the errors that the verb would have at this location with any token of scope. key is one
// that it would write.
func (v verb) refuses(ctx context.Context, g *engine.Guard, scope string, at location, key string) error {
	if err := engine.CheckPut(scope, key, &v.opts); err != nil || v.check == nil {
		return err
	}
	return v.check(ctx, g, at)
}

func runVerb(ctx context.Context, a *app, v verb, url string, m manyFlags) error {
	if m.recursive {
		return writeMany(ctx, a, v, url, m)
	}
	at, err := parseObject(url)
	if err != nil {
		return orRecursive(err)
	}
	g, err := a.openWriter(ctx, at.bucket)
	if err != nil {
		return err
	}
	check := func(scope string) error { return v.refuses(ctx, g, scope, at, at.key) }
	o, res, err := a.writeOne(ctx, g, at, v.dryRun, false, check, func(tok engine.Token) (engine.Result, error) { return v.write(ctx, g, tok, at.key) })
	return a.sayWrite(writeJSON{Op: v.op, URL: url, DryRun: v.dryRun}, o, res, err)
}

// writeOne takes a token, unless check refuses the write, and writes
// one object with it. The write claims an exclusive scope by itself, but a stream may be slow to begin,
// and the surrounding runs are checked between the claim and the write.
func (a *app) writeOne(
	ctx context.Context, g *engine.Guard, at location, dryRun, stream bool, check func(scope string) error, write func(engine.Token) (engine.Result, error),
) (heldToken, engine.Result, error) {
	o, err := a.takeFor(ctx, g, at, dryRun, check)
	if err == nil && (stream || o.Nested()) && a.scope.Exclusive() {
		err = o.Claim(ctx)
	}
	var res engine.Result
	if err == nil {
		res, err = write(o.Token)
		err = a.interrupted(ctx, at.bucket, at.key, &res, err)
	}
	return heldToken{o.Token, o.Fresh}, res, err
}

// sayWrite prints how one write ended, and the token if the command took it. It returns err.
func (a *app) sayWrite(j writeJSON, o heldToken, res engine.Result, err error) error {
	j.fill(res, err)
	text := ""
	if err == nil {
		text = describe(res, j.DryRun)
	}
	if o.fresh {
		j.TokenText = o.tok.String()
		text += "\ntoken " + j.TokenText
	}
	return a.sayEnd(j, text, err)
}

// interrupted settles the outcome of a write that Ctrl-C interrupted. It briefly checks
// whether the object holds the write, so that the user knows.
func (a *app) interrupted(ctx context.Context, bucket, key string, res *engine.Result, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	lookupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	g, gerr := a.openGuard(lookupCtx, bucket)
	if gerr != nil {
		return err
	}
	res.Key = key
	return dirsync.Settle(ctx, g, res, err)
}

// atLeastOne yields keys, or an error if there are none: a wrong prefix must not look
// like success.
func atLeastOne(op, url string, keys iter.Seq2[string, error]) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		none := true
		for key, err := range keys {
			none = false
			if !yield(key, err) {
				return
			}
		}
		if none {
			yield("", fmt.Errorf("%s %s: %w: there is nothing under it", op, url, engine.ErrNotFound))
		}
	}
}

// summaryJSON is the last line of a command for many objects.
type summaryJSON struct {
	Op  string `json:"op"` // the command and "-summary", such as rm-summary
	URL string `json:"url"`
	failure
	DryRun    bool           `json:"dryrun,omitempty"`
	Counts    map[string]int `json:"counts"` // of objects, by outcome
	Bytes     *int64         `json:"bytes,omitempty"`
	TokenText string         `json:"token_text,omitempty"`
	Millis    int64          `json:"ms"`
}

// writeMany does for all objects under url what runVerb does for one, with one token
// and one sequence, since each write is compared only with its own object's record.
func writeMany(ctx context.Context, a *app, v verb, url string, m manyFlags) error {
	at, err := parseTree(url)
	if err != nil {
		return err
	}
	g, err := a.openWriter(ctx, at.bucket)
	if err != nil {
		return err
	}
	if v.recovers && a.site().Home != "" {
		return usage.Errorf("in an exclusive scope, --recover can't tell the owner's deletes from others: leave out -r, and name each object")
	}
	o, err := a.owner(ctx, g, at.folder(), v.dryRun, func(scope string) error {
		if err := v.refuses(ctx, g, scope, at, "x"); err != nil || !v.needsKeys { // the keys are not known yet
			return err
		}
		for _, err := range v.keys(ctx, g, at.key) { // a mistyped prefix or pattern must not use up a number
			if errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrInvalid) {
				return err
			}
			break
		}
		return nil
	})
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	t := newTally(a, v.op, url, a.terminal.Progress(v.doing, console.Unknown, console.Objects))
	t.DryRun = v.dryRun
	t.Outcomes = append(slices.Clone(v.outcomes), string(engine.AlreadyApplied))
	t.Always = len(v.outcomes)
	if !slices.Contains(v.outcomes, v.gone) {
		t.Outcomes = append(t.Outcomes, v.gone)
	}
	if !t.begin(o, err) {
		return t.end()
	}
	batch.Run(ctx, &t.Tally, m.concurrency, m.failFast, v.keys(ctx, g, at.key), func(ctx context.Context, key string) batch.Result {
		res, err := v.write(ctx, g, o.tok, key)
		err = a.interrupted(ctx, at.bucket, key, &res, err)
		return v.result(res, err)
	})
	if v.after != nil && t.Worst() == nil {
		if err := v.after(ctx, at); err != nil {
			t.Fail(0, err)
		}
	}
	return t.end()
}

func (v verb) result(res engine.Result, err error) batch.Result {
	j := writeJSON{Op: v.op, URL: res.URL, DryRun: v.dryRun}
	if errors.Is(err, engine.ErrNotFound) && !refused(err) {
		j.fill(res, nil)
		j.Outcome = v.gone
		j.Bytes = nil
		return batch.Result{JSON: j, Outcome: v.gone, Text: batch.OutcomeText(v.gone, false) + " " + console.Printable(res.URL)}
	}
	j.fill(res, err)
	e := batch.Result{JSON: j, Outcome: j.Outcome, Err: err}
	if err == nil {
		e.Text = describe(res, v.dryRun)
	}
	return e
}
