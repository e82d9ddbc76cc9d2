package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/admin"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/sentinel"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store/probe"
)

// reconcileFlags are the flags of token reconcile.
type reconcileFlags struct {
	scan, owns               []string
	yes, dryRun, all, shared bool
}

// reconcileJSON is what token reconcile prints for a scope.
type reconcileJSON struct {
	Op string `json:"op"` // token-reconcile
	failure
	report.Repair
}

// newReconcileJSON describes r, as it is planned or was applied, and its error.
func newReconcileJSON(r *admin.Repair, dryRun bool, err error) reconcileJSON {
	j := reconcileJSON{Op: "token-reconcile", failure: failure{Outcome: "nothing-to-do"}, Repair: report.NewRepair(r, dryRun)}
	if err != nil {
		j.failure = newFailure(err)
	} else if r.Needed() {
		j.Outcome = "reconciled"
	}
	return j
}

func newReconcileCommand(a *app) *command {
	var o reconcileFlags
	c := a.declare(traits.Command{Scope: traits.Repairs, NeedsExistingStore: true}, &cobra.Command{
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
is rebuilt under a fresh token; the next owner then waits for up to 13 minutes. If the
fence no longer says which prefixes the scope owns, name them with --exclusive.

If the counter and the fence are both lost, and the objects don't show the scope's kind,
reconcile asks for it: give --exclusive for each prefix, or --shared. A scope that is
given as a URL needs neither, and its store is proven again if the profile is lost too.

--all does this for every scope that has a counter, a fence or a scanned object, and for
the scope of the stores' profiles. It reads each object once, and asks once. It skips a
scope of which it finds nothing, or whose counter would get another issuer id, and then
exits with 1: reconcile those one by one.`,
		Example: `  # 1. somebody has deleted .s3fence/: what would be done?
  s3fence token reconcile --dryrun --scope s3://bucket/reports/

  # 2. the table of a shared scope was restored; repair it from a script
  s3fence token reconcile --yes --scope nightly/logs --scan s3://bucket/logs/

  # 3. the fence of an exclusive scope with a name was deleted
  s3fence token reconcile --yes --scope nightly/sales --exclusive s3://bucket/sales/

  # 4. every scope of a restored table
  s3fence token reconcile --all --scan s3://bucket --scan s3://other-bucket`,
		Args: cobra.NoArgs,
	})
	f := c.Flags()
	f.StringArrayVar(&o.scan, "scan", nil, "read all objects whose keys begin with `URL`'s key; may be repeated")
	f.StringArrayVar(&o.owns, "exclusive", nil, "a prefix that the exclusive scope owns, as `URL`, if its fence is rebuilt; may be repeated")
	f.BoolVar(&o.shared, "shared", false, "a scope that has lost its counter, and has no fence, was shared")
	f.BoolVar(&o.all, "all", false, "reconcile every scope, instead of --scope")
	f.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	c.dryRunFlag(&o.dryRun)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if o.shared && len(o.owns) > 0 {
			return usage.Errorf("--shared and --exclusive are mutually exclusive")
		}
		if o.all {
			return runReconcileAll(c.Context(), a, o)
		}
		return runReconcile(c.Context(), a, o)
	}
	return c
}

func runReconcile(ctx context.Context, a *app, o reconcileFlags) error {
	r, text, err := reconcileScope(ctx, a, o)
	return a.sayEnd(newReconcileJSON(r, o.dryRun, err), text, err)
}

// reconcileScope always returns a Repair, with what was found.
func reconcileScope(ctx context.Context, a *app, o reconcileFlags) (r *admin.Repair, text string, err error) {
	s, r, err := planRepair(ctx, a, o)
	switch {
	case err != nil:
		return r, "", repairError(err)
	case r.Numbered:
		return r, "", numberedError(r)
	}
	plan := report.NewRepair(r, true)
	found := plan.Found() + "\n"
	if !r.Needed() || o.dryRun || o.yes {
		fmt.Fprint(a.stderr, plan.Warnings())
	} else if err = a.confirm(ctx, found+plan.Did(true)+"\n"+plan.Warnings(), lookThenYes); err == nil {
		found = ""
	}
	if err == nil && !o.dryRun {
		err = applyRepair(ctx, a, s, r)
	}
	if err != nil {
		return r, "", err
	}
	done := report.NewRepair(r, o.dryRun)
	return r, found + done.Did(o.dryRun), nil
}

func planRepair(ctx context.Context, a *app, o reconcileFlags) (s adminSite, r *admin.Repair, err error) {
	r = new(admin.Repair)
	name, err := a.scopeOrURL()
	if err == nil {
		s, err = a.openAdmin(ctx, name)
	}
	if url, _ := scope.Folder(name); url != "" && errors.Is(err, guard.ErrScopeMismatch) { // another scope has taken its place
		err = scope.WithSteps(err, scope.EndLost(url))
	}
	r.Scope = s.name
	r.IssuerName = s.IssuerName
	switch {
	case err != nil:
	case a.inRunOf(s.name):
		err = usage.Errorf("this is a run of scope %s, whose writers must be stopped first: reconcile it outside the run", s.name)
	case s.url == "" && s.Issuer != nil:
		err = a.followScope(ctx, s.name)
	}
	if err == nil && s.Issuer != nil {
		_, err = a.site.ProvenIssuer(ctx) // a counter's bucket must be proven
	}
	if _, ofURL := scope.Bucket(s.name); ofURL && errors.Is(err, sentinel.ErrUnproven) { // the profile was lost with the fence
		err = nil
		if !o.dryRun {
			err = proveAgain(ctx, a, s.url)
		}
	}
	if err != nil {
		return s, r, err
	}
	opts, err := o.options(a, s.url)
	if err == nil {
		bar := a.terminal.Progress("scanning", console.Unknown, console.Objects)
		defer bar.End()
		opts.Progress = bar.At
		r, err = s.PlanRepair(ctx, s.name, opts)
	}
	if s.noIssuer != nil && r.IssuerName == s.IssuerName && !r.Numbered && !r.Left {
		err = s.noIssuer
	}
	return s, r, err
}

// proveAgain proves the bucket of the command's scope, as the first use of its URL did.
func proveAgain(ctx context.Context, a *app, url string) error {
	bucket, _, _ := a.site.CounterBucket() // the issuer has checked it
	store, err := a.configured.WithCounterAtHome(ctx, "s3://"+bucket, guard.ProfileScope, guard.IssuerID{}).Proof(ctx, bucket)
	if err != nil {
		return err
	}
	store.Numbered = true
	store.HoldsCounter = false
	a.site.Notef("s3://%s is not proven: testing that it refuses late writes, which takes up to two minutes", bucket)
	_, err = store.Ensure(ctx, cmp.Or(url, "s3://"+bucket), probe.Options{}, true)
	return err
}

// options checks the URLs, and adds the root and the scope's own URL, if it has one.
func (o reconcileFlags) options(a *app, own string) (opts admin.RepairOptions, err error) {
	opts.Shared = o.shared
	if opts.Owns, err = scope.Folders(o.owns); err != nil {
		return opts, err
	}
	if own != "" {
		opts.Owns = append(opts.Owns, own)
	}
	for _, url := range o.scan {
		at, err := parseLocation(url)
		if err != nil {
			return opts, fmt.Errorf("--scan: %w", err)
		}
		opts.Scan = append(opts.Scan, at.withKey(at.key).url)
	}
	bucket, _, err := a.site.RootOf("")
	switch {
	case bucket != "":
		opts.Roots = []string{"s3://" + bucket + "/"}
	case err == nil && len(opts.Scan)+len(opts.Owns) == 0:
		err = usage.Errorf("where is the scope's fence? give --scan URL, --root or S3FENCE_ROOT")
	}
	return opts, err
}

func applyRepair(ctx context.Context, a *app, s adminSite, r *admin.Repair) error {
	if r.Needed() && r.Rebuild != "" && r.IssuerName == s.IssuerName { // that takes a token
		exclusive := owner.Scope{Name: r.Scope, Site: a.site.At(r.Rebuild)}
		if err := exclusive.NoteLease(ctx, s.Issuer); err != nil {
			return err
		}
	}
	return r.Apply(ctx)
}

func numberedError(r *admin.Repair) error {
	above := "every number used so far"
	id := guard.NumberedIssuer()
	var top int64
	for _, p := range slices.Concat(r.Fences, r.Objects) {
		if p.Issuer == id {
			top = max(top, p.Number)
		}
	}
	if top > 1 {
		above += ", of which the highest found is " + id.Label(top)
	}
	return usage.Errorf("scope %s is numbered, and has no counter; to rebuild its fence: s3fence init --numbered --exclusive URL --number N, where N is above %s", r.Scope, above)
}

// repairError adds the flags that help with err.
func repairError(err error) error {
	counter, _ := errors.AsType[*issuer.Error](err)
	refusal, _ := errors.AsType[*guard.Refusal](err)
	switch {
	case errors.Is(err, admin.ErrNoPrefixes):
		return usage.Errorf("%v: name each with --exclusive URL, as for init", err)
	case errors.Is(err, admin.ErrNotExclusive):
		return usage.Errorf("%v: reconcile it with --scan instead of --exclusive, then run init --exclusive", err)
	case errors.Is(err, admin.ErrUnknownKind):
		return usage.Errorf("%v, since it has neither its counter nor a fence here: add --exclusive URL for each prefix that it owned, or --shared; if its fence is elsewhere, add that --root", err)
	case errors.Is(err, admin.ErrNoEvidence):
		counter.Cures = []guard.Cure{{Kind: hint.Scan, Scope: counter.Scope}}
	case refusal != nil && refusal.Reason == guard.ErrIssuerMismatch && refusal.Err != nil: // of several counters
		refusal.Cures = append([]guard.Cure{{Kind: hint.NarrowScan}}, refusal.Cures...)
	}
	return err
}
