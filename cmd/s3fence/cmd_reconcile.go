package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// reconcileJSON is what token reconcile prints.
type reconcileJSON struct {
	Op string `json:"op"` // token-reconcile
	failure
	DryRun    bool   `json:"dryrun,omitempty"`
	IssuerURL string `json:"issuer_url,omitempty"`
	Scope     string `json:"scope,omitempty"`
	// Before is absent if there was no counter.
	Before *counterJSON `json:"before,omitempty"`
	After  *counterJSON `json:"after,omitempty"`
	// Moved reports whether the counter was created in another table or location.
	Moved       bool        `json:"moved,omitempty"`
	ScopeFences []foundJSON `json:"scope_fences,omitempty"`
	Objects     []foundJSON `json:"objects,omitempty"`
	Corrupt     int64       `json:"corrupt_records,omitempty"`
	// Rebuilt is set if the fence of an exclusive scope is rebuilt.
	Rebuilt *rebuiltJSON `json:"rebuilt_fence,omitempty"`
}

type counterJSON struct {
	Token  int64  `json:"token"`
	Issuer string `json:"issuer,omitempty"`
	Home   string `json:"home,omitempty"`
}

// foundJSON is the highest number that the objects of one issuer hold.
type foundJSON struct {
	Issuer  string `json:"issuer"`
	Objects int64  `json:"objects,omitempty"`
	Token   int64  `json:"token"`
	URL     string `json:"url"` // of the object with that number
	Counted bool   `json:"counted"`
}

// reconcileFlags are the flags of token reconcile.
type reconcileFlags struct {
	scan, owns  []string
	yes, dryRun bool
}

func newReconcileCommand(a *app) *cobra.Command {
	var o reconcileFlags
	c := &cobra.Command{
		Use:   "reconcile",
		Short: "Repair a counter that went back: raise it above every number in use",
		Long: `Reconcile repairs a counter that no longer issues tokens: its table was restored
from a backup or recreated, its object was copied or deleted, or it issued a number
that was already claimed. Do not run any of the scope's writers meanwhile.

It reads the scope's fence (under --root, by default at the top of each --scan
URL's bucket) and, with --scan, the fence records of all objects under URL. It
prints what it found and what it would do, and asks for confirmation, unless --yes
is given. One conditional write raises the counter to the highest number found,
never lowers it, restores the issuer id of the fence, or of the objects if there is
no fence, and binds the counter to its current place.

A counter that had another issuer id, or was restored or copied, takes over the id
of its predecessor. The predecessor must be permanently gone: its table or object
deleted, or the scope's item removed from the table. Two live counters with one id
issue equal tokens. Reconcile can't find out whether the predecessor still exists.
If it does, don't reconcile: point --issuer at it.

Scan every place that the scope writes to: a number that was issued but not claimed
is only in objects, and a number that was not written yet is nowhere, so stop every
job that holds a token of the scope. Without --scan, numbers in use may be issued
again. Objects of another issuer id are reported but not counted.

The counter of an exclusive scope is restored as exclusive, and the prefixes that the
scope owns are always scanned. A fence that is lost, edited, restored or wrongly dated
is rebuilt under a fresh token; the next owner then waits for up to three minutes. If the
fence no longer says which prefixes the scope owns, name them with --exclusive.`,
		Example: `  # 1. what would be done after the table was restored?
  s3fence token reconcile --dryrun --scope nightly/report --scan s3://bucket/reports/

  # 2. do it, from a script
  s3fence token reconcile --yes --scope nightly/report --scan s3://bucket/reports/

  # 3. the fence of an exclusive scope was deleted
  s3fence token reconcile --yes --scope nightly/sales --exclusive s3://bucket/sales/`,
		Args: cobra.NoArgs,
	}
	f := c.Flags()
	f.StringArrayVar(&o.scan, "scan", nil, "read all objects whose keys begin with `URL`'s key; may be repeated")
	f.StringArrayVar(&o.owns, "exclusive", nil, "a prefix that the exclusive scope owns, as `URL`, if its fence is rebuilt; may be repeated")
	f.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	dryRunFlag(f, &o.dryRun)
	c.RunE = func(c *cobra.Command, _ []string) error { return runReconcile(c.Context(), a, o) }
	return c
}

func runReconcile(ctx context.Context, a *app, o reconcileFlags) error {
	j := reconcileJSON{Op: "token-reconcile", DryRun: o.dryRun}
	text, err := reconcileScope(ctx, a, o, &j)
	if err != nil {
		j.failure = newFailure(err)
	}
	return a.sayEnd(j, text, err)
}

func reconcileScope(ctx context.Context, a *app, o reconcileFlags, j *reconcileJSON) (string, error) {
	scope, err := a.needScope()
	if err != nil {
		return "", err
	}
	j.Scope = scope
	if j.IssuerURL, err = a.issuerURL(); err != nil {
		return "", err
	}
	if a.runToken.Scope() == scope {
		return "", usagef("this is a run of scope %s, whose writers must be stopped first: reconcile it outside the run", scope)
	}
	seen, x, err := surveyScope(ctx, a, scope, &o)
	if err != nil {
		return "", err
	}
	r, err := a.openIssuer(ctx)
	if err != nil {
		return "", err
	}
	own, _, err := r.Peek(ctx, scope)
	if err != nil && !errors.Is(err, guard.ErrIssuerRefuses) { // reconcile repairs a missing or damaged counter
		return "", err
	}
	if x != nil {
		if x.weigh(seen, own, a.issuing.homes[scope] != ""); x.problem != "" {
			j.Rebuilt = &rebuiltJSON{Problem: x.problem, Owns: x.owns}
		}
	}
	want, err := seen.issuer(own)
	if err != nil {
		return "", &guard.Refusal{
			Reason: guard.ErrIssuerMismatch, URL: "scope " + scope + " of " + j.IssuerURL, Err: err,
			Cures: []guard.Cure{{Kind: cureNarrowScan}, {Kind: guard.CureOtherScope, Scope: scope}},
		}
	}
	opts := issuer.ReconcileOptions{AtLeast: seen.highest(want), Issuer: want, Home: a.home(), DryRun: true}
	plan, err := r.Reconcile(ctx, scope, opts)
	if err != nil {
		return "", err
	}
	seen.fill(j, plan.After.Issuer)
	j.plan(plan)
	warnings := j.warnings(plan.Changed, len(o.scan) > 0)
	switch {
	case !plan.Changed && j.Rebuilt == nil:
		j.Outcome = "nothing-to-do"
		fmt.Fprintf(a.stderr, "%s", warnings)
		return j.found() + "\n" + j.did(false), nil
	case want == (guard.IssuerID{}) && len(o.scan) == 0:
		return "", &issuer.Error{
			Source: j.IssuerURL, Scope: scope, Detail: "it is unknown which numbers it issued: the scope was never claimed",
			Cures: []guard.Cure{{Kind: cureScan, Scope: scope}},
		}
	}
	j.Outcome = "reconciled"
	text := j.found() + "\n" + j.did(true)
	if o.dryRun {
		fmt.Fprintf(a.stderr, "%s", warnings)
		return text, nil
	}
	if !o.yes {
		if err := a.confirm(ctx, text+"\n"+warnings, lookThenYes); err != nil {
			return "", err
		}
		text = ""
	} else {
		fmt.Fprintf(a.stderr, "%s", warnings)
		text = j.found() + "\n"
	}
	opts.DryRun = false
	if plan, err = r.Reconcile(ctx, scope, opts); err != nil {
		return "", err
	}
	j.plan(plan)
	switch {
	case j.Rebuilt != nil:
		if j.Rebuilt.Quiet, err = rebuildFence(ctx, a, x, r, scope); err != nil {
			return "", err
		}
		return text + j.did(false) + "\n" + nextOwnerWaits(j.Rebuilt.Quiet), nil
	case !plan.Changed: // somebody else did it meanwhile
		j.Outcome = "nothing-to-do"
	}
	return text + j.did(false), nil
}

// surveyScope reads the scope's fences and objects. For an exclusive scope it returns the fence, makes
// its home the command's, and adds its prefixes to those that are scanned.
func surveyScope(ctx context.Context, a *app, scope string, o *reconcileFlags) (*numbers, *exclusiveFence, error) {
	owns, err := ownedURLs(o.owns)
	if err != nil {
		return nil, nil, err
	}
	if err := a.followScope(ctx, scope); err != nil {
		return nil, nil, err
	}
	roots, err := fenceRoots(a, slices.Concat(o.scan, owns))
	if err != nil {
		return nil, nil, err
	}
	x, err := findExclusive(ctx, a, scope, roots, owns)
	if err != nil {
		return nil, nil, err
	}
	if x != nil {
		a.issuing.home, roots = x.g.Home(), nil
		for _, url := range x.owns {
			if !slices.ContainsFunc(o.scan, func(scan string) bool { return strings.HasPrefix(url, scan) }) {
				o.scan = append(o.scan, url)
			}
		}
	}
	seen, err := numbersOf(ctx, a, scope, roots, o.scan)
	return seen, x, err
}

// plan puts the counter's old and new state into j.
func (j *reconcileJSON) plan(r issuer.Reconciled) {
	j.Moved = r.Moved
	if r.Before != nil {
		j.Before = newCounterJSON(*r.Before)
	}
	j.After = newCounterJSON(r.After)
}

func newCounterJSON(c issuer.Counter) *counterJSON {
	j := &counterJSON{Token: c.Number, Home: c.Home}
	if c.Issuer != (guard.IssuerID{}) {
		j.Issuer = c.Issuer.String()
	}
	return j
}

// found describes what was found.
func (j *reconcileJSON) found() string {
	var b strings.Builder
	fmt.Fprintf(&b, "scope %s, counter in %s: ", j.Scope, j.IssuerURL)
	switch {
	case j.Before == nil:
		b.WriteString("gone")
	case j.Before.Issuer == "":
		fmt.Fprintf(&b, "at %d, its issuer id is damaged", j.Before.Token)
	default:
		fmt.Fprintf(&b, "at %d (issuer %s)", j.Before.Token, j.Before.Issuer)
	}
	if j.Moved {
		b.WriteString(", restored or copied from somewhere else")
	}
	list := func(all []foundJSON, what string) {
		for _, f := range all {
			fmt.Fprintf(&b, "\n%s: the highest token is %d (issuer %s), at %s", count(max(f.Objects, 1), what), f.Token, f.Issuer, printable(f.URL))
			if !f.Counted {
				b.WriteString(": not counted; tokens of this counter are refused there")
			}
		}
	}
	list(j.ScopeFences, "scope fence")
	list(j.Objects, "object")
	if j.Rebuilt != nil {
		b.WriteString("\n" + printable(j.Rebuilt.Problem))
	}
	if j.Corrupt > 0 {
		fmt.Fprintf(&b, "\n%s with a corrupt record: not counted (see s3fence audit)", count(j.Corrupt, "object"))
	}
	return b.String()
}

// warnings describes conditions that reconcile can't check and the user must know.
func (j *reconcileJSON) warnings(changed, scanned bool) string {
	var b strings.Builder
	warn := func(format string, args ...any) { fmt.Fprintf(&b, "s3fence: warning: "+format+"\n", args...) }
	const gone = "must be permanently gone (its table or object deleted, or the scope's item removed): two live counters with one issuer id issue equal tokens"
	switch {
	case !changed:
	case j.Before == nil || j.Before.Issuer != j.After.Issuer:
		warn("the counter in %s takes over the issuer id %s: any other counter with that id %s", j.IssuerURL, j.After.Issuer, gone)
	case j.Moved:
		warn("the counter in %s has the issuer id of its original, from which it was restored or copied and which %s", j.IssuerURL, gone)
	}
	if !scanned {
		warn("only the scope's fence was read: objects may hold higher numbers, which would be issued again: give --scan URL for each place that the scope writes to")
	}
	return b.String()
}

// did describes what was done, or would be done.
func (j *reconcileJSON) did(would bool) string {
	if j.Outcome == "nothing-to-do" {
		return fmt.Sprintf("nothing to do: the next token is %d", j.After.Token+1)
	}
	var steps []string
	step := func(verb, past, format string, args ...any) {
		if !would {
			verb = past
		}
		steps = append(steps, verb+" "+fmt.Sprintf(format, args...))
	}
	if j.Before == nil {
		step("recreate", "recreated", "the counter at %d with issuer id %s", j.After.Token, j.After.Issuer)
	} else {
		if j.Before.Token != j.After.Token {
			step("raise", "raised", "the counter from %d to %d", j.Before.Token, j.After.Token)
		}
		if j.Before.Issuer != j.After.Issuer {
			step("restore", "restored", "the issuer id %s", j.After.Issuer)
		}
		if j.Moved {
			step("bind", "bound", "the counter to its current place")
		}
	}
	if j.After.Home != "" && (j.Before == nil || j.Before.Home == "") {
		step("make", "made", "it exclusive, with its fence under %s", printable(j.After.Home))
	}
	next := j.After.Token + 1
	if j.Rebuilt != nil {
		step("rebuild", "rebuilt", "the fence with token %d, for %s", next, printable(strings.Join(j.Rebuilt.Owns, " and ")))
		next++
	}
	text := fmt.Sprintf("%s; the next token is %d", strings.Join(steps, ", "), next)
	if would {
		return "would " + text
	}
	return text
}
