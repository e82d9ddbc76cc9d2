package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/storetest/probe"
)

// reconcileFlags are the flags of token reconcile.
type reconcileFlags struct {
	prefixes                 []string // the arguments
	scan, owns               []string
	yes, dryRun, all, shared bool
}

// reconcileJSON is what token reconcile prints for a scope.
type reconcileJSON struct {
	Op string `json:"op"` // token-reconcile
	cli.Failure
	report.Repair
}

// newReconcileJSON describes r, as it is planned or was applied, and its error.
func newReconcileJSON(r *scope.Repair, dryRun bool, err error) reconcileJSON {
	j := reconcileJSON{Op: "token-reconcile", Failure: cli.Failure{Outcome: "nothing-to-do"}, Repair: report.NewRepair(r, dryRun)}
	if err != nil {
		j.Failure = cli.NewFailure(err)
	} else if r.Needed() {
		j.Outcome = "reconciled"
	}
	return j
}

func (op *Operator) reconcileCommand() *cli.Command {
	var o reconcileFlags
	c := cli.Declare(traits.Command{Scope: traits.Repairs, NeedsExistingStore: true}, &cobra.Command{
		Use:   "reconcile [PREFIX...]",
		Short: "Repair a lost or rolled-back counter, so that new tokens exceed all those in use",
		Long: `Reconcile repairs a counter that has stopped issuing tokens. That happens when its
DynamoDB table was restored from a backup or recreated, when its S3 object was copied or
deleted, or when it issued a number that was already claimed. Stop all of the scope's
writers first, and keep them stopped until reconcile has finished.

Reconcile reads the scope's fence, the object that records the highest claimed token, and
its list of owners. Both are under --root, which defaults to the top level of each --scan
bucket. If a fence that it finds may be a backup, you must pass --root. With --scan URL,
reconcile also reads the token of every object under URL. It prints its findings and its
plan, and asks for confirmation unless you pass --yes.

One conditional write then raises the counter to the highest number found; the counter is
never lowered. The same write binds the counter to its current location and restores its
issuer id, the id that identifies the counter in tokens. That id is taken from the fence
or, if there is no fence, from the objects.

A counter that had a different issuer id, or was restored or copied, takes over the id of
the original counter. The original must be permanently gone: its table or object deleted,
or the scope's item removed from the table. Otherwise, two counters with the same id would
issue identical tokens. Reconcile can't check whether the original still exists. If it
does, point --issuer at it instead of reconciling.

An exclusive scope stays exclusive, and the prefixes that it owns are always scanned. If
its fence was lost, edited or restored, or has wrong timestamps, reconcile rebuilds the
fence with a new token. The next owner then waits for up to 13 minutes. If the fence no
longer lists the scope's prefixes, pass them with --exclusive.

A shared scope stays shared. Nothing records its highest number, so reconcile always
raises its counter far above all earlier tokens, and fences those out. Writes then fail for
five minutes, or 15 on MinIO, and earlier messages count as new if they are redelivered.
If a named one has lost its fence, pass all its prefixes as arguments.

If both the counter and the fence are lost, nothing may show whether the scope was
exclusive or shared. A named scope then gets the kind for which you pass its prefixes. A
scope given as a URL becomes exclusive unless you pass --shared, and its store is tested
again if the saved test result (the profile) is also lost. If its counter was in DynamoDB,
and is neither in the table that the scope remembers nor in the default one, pass the
table with --issuer.

Of an unconverted scope, which owns no prefix, reconcile restores only the counter, so
that init can then convert it. That needs a --scan for every location that it wrote to.
Objects with another issuer id are reported but not counted.

--all reconciles every scope that has a counter, a fence or a scanned object, and the
internal scope that guards store profiles. It reads each object once and asks for
confirmation once. It skips a scope if it finds no fence or object for it, or if the
counter's issuer id would change, and then exits with code 1. Reconcile those scopes
individually. It changes a shared scope only if it finds a fault.`,
		Example: `  # 1. preview the repair after someone deleted .s3fence/
  s3fence token reconcile --dryrun --scope s3://bucket/reports/

  # 2. repair a shared scope from a script, after its table was restored
  s3fence token reconcile --yes --scope nightly/logs --scan s3://bucket/logs/

  # 3. rebuild the deleted fence of a named exclusive scope
  s3fence token reconcile --yes --scope nightly/sales --exclusive s3://bucket/sales/

  # 4. repair every scope in a restored table
  s3fence token reconcile --all --scan s3://bucket --scan s3://other-bucket`,
		Args: cobra.ArbitraryArgs,
	})
	f := c.Flags()
	f.StringArrayVar(&o.scan, "scan", nil, "read the tokens of all objects whose keys begin with the prefix in `URL`; may be repeated")
	f.StringArrayVar(&o.owns, "exclusive", nil, "`URL` of a prefix that the exclusive scope owns, for rebuilding its fence; may be repeated")
	f.BoolVar(&o.shared, "shared", false, "treat the scope as shared, if it has lost its counter and its fence")
	f.BoolVar(&o.all, "all", false, "reconcile every scope, instead of --scope")
	f.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	c.DryRunFlag(&o.dryRun)
	c.RunE = func(c *cobra.Command, args []string) error {
		o.prefixes = args
		switch {
		case o.shared && len(o.owns) > 0:
			return usage.Errorf("--shared and --exclusive are mutually exclusive: pass the prefixes of a shared scope as arguments")
		case len(args) > 0 && (len(o.owns) > 0 || o.all || op.scopes.Choice.Scope == "" || scope.IsURL(op.scopes.Choice.Scope)):
			return usage.Errorf("the arguments are the prefixes of a named shared scope, so they need --scope NAME, and exclude --exclusive and --all; " +
				"to repair the scope of a URL, pass only --scope URL")
		}
		if o.all {
			return runReconcileAll(c.Context(), op, o)
		}
		return runReconcile(c.Context(), op, o)
	}
	return c
}

func runReconcile(ctx context.Context, op *Operator, o reconcileFlags) error {
	r, text, err := reconcileScope(ctx, op, o)
	return op.reporter.SayEnd(newReconcileJSON(r, o.dryRun, err), text, err)
}

// reconcileScope always returns a Repair, with what was found.
func reconcileScope(ctx context.Context, op *Operator, o reconcileFlags) (r *scope.Repair, text string, err error) {
	s, r, err := planRepair(ctx, op, o)
	_, ofURL := scope.Bucket(s.name)
	if err == nil && ofURL && s.url != "" && !r.Numbered && !r.Left && !r.InTable {
		scope.WarnOfUnusedIssuer(ctx, op.stores.Site, s.url)
	}
	switch {
	case err != nil:
		return r, "", repairError(r, err)
	case r.Numbered:
		return r, "", numberedError(r)
	}
	plan := report.NewRepair(r, true)
	found := plan.Found() + "\n"
	if !r.Needed() || o.dryRun || o.yes {
		fmt.Fprint(op.out.Stderr, plan.Warnings())
	} else if err = op.out.Confirm(ctx, found+plan.Did(true)+"\n"+plan.Warnings(), dryRunThenYes); err == nil {
		found = ""
	}
	if err == nil && !o.dryRun {
		err = applyRepair(ctx, s, r)
	}
	if err != nil {
		return r, "", err
	}
	done := report.NewRepair(r, o.dryRun)
	return r, found + done.Did(o.dryRun), nil
}

func planRepair(ctx context.Context, op *Operator, o reconcileFlags) (s adminSite, r *scope.Repair, err error) {
	r = new(scope.Repair)
	name, err := op.scopes.Choice.NeedScopeOrURL()
	if err == nil {
		s, err = op.openAdmin(ctx, name, traits.Repairs)
	}
	if url, _ := scope.Folder(name); url != "" && errors.Is(err, engine.ErrScopeMismatch) { // another scope has taken its place
		err = engine.WithCures(err, engine.Cure{Kind: scope.CureEndLost, URL: url})
	}
	r.Scope = s.name
	r.IssuerName = s.IssuerName
	switch {
	case err != nil:
	case op.scopes.Choice.InRunOf(s.name):
		err = usage.Errorf("this is a run of scope %s, whose writers must be stopped first: reconcile it outside the run", s.name)
	case s.url == "" && s.Issuer != nil:
		err = op.scopes.FollowName(ctx, s.name)
		s.use(op.scopes.Site())
	}
	if err == nil && s.Issuer != nil {
		_, err = s.at.ProvenIssuer(ctx) // a counter's bucket must have passed the store test
	}
	lostProfile := errors.Is(err, engine.ErrUnproven) && !errors.Is(err, engine.ErrOtherEndpoint)
	if _, ofURL := scope.Bucket(s.name); ofURL && lostProfile {
		err = op.stores.Site.For(s.name).CheckNotCopied(ctx)
		if err == nil && !o.dryRun {
			err = retestStore(ctx, op, s)
		}
	}
	if err != nil {
		return s, r, err
	}
	opts, err := o.options(op, s.at, s.url)
	if err == nil {
		bar := op.out.Terminal.Progress("scanning", console.Unknown, console.Objects)
		defer bar.End()
		opts.Progress = bar.At
		r, err = s.PlanRepair(ctx, s.name, opts)
	}
	if s.noIssuer != nil && r.IssuerName == s.IssuerName && !r.Numbered && !r.Left {
		err = s.noIssuer
	}
	return s, r, err
}

// retestStore runs the store test on the bucket of the command's scope, as the first use of its URL did.
func retestStore(ctx context.Context, op *Operator, s adminSite) error {
	bucket, _, _ := s.at.CounterBucket() // the issuer has checked it
	store, err := op.stores.Site.WithCounterAtHome(ctx, "s3://"+bucket, engine.ProfileScope, engine.IssuerID{}).StoreToTest(ctx, bucket)
	if err != nil {
		return err
	}
	store.Numbered = true
	store.HoldsCounter = false
	op.stores.Site.Notef("s3://%s has not been tested: checking that it rejects stale writes, which takes up to two minutes", bucket)
	_, err = store.Ensure(ctx, cmp.Or(s.url, "s3://"+bucket), probe.Options{}, true)
	return err
}

// options checks the URLs, and adds the root and the scope's own URL, if it has one.
func (f reconcileFlags) options(op *Operator, at site.Site, own string) (opts scope.RepairOptions, err error) {
	opts.Shared = f.shared || len(f.prefixes) > 0
	opts.FixedRoot = op.stores.Site.Root != ""
	if opts.Owns, err = scope.Folders(slices.Concat(f.owns, f.prefixes)); err != nil {
		return opts, err
	}
	if own != "" {
		opts.Owns = append(opts.Owns, own)
	}
	for _, url := range f.scan {
		at, err := cli.ParseLocation(url)
		if err != nil {
			return opts, fmt.Errorf("--scan: %w", err)
		}
		opts.Scan = append(opts.Scan, at.WithKey(at.Key).URL)
	}
	bucket, _, err := at.RootOf("")
	switch {
	case bucket != "":
		opts.Roots = []string{"s3://" + bucket + "/"}
	case err == nil && len(opts.Scan)+len(opts.Owns) == 0:
		err = usage.Errorf("where is the scope's fence? pass --scan URL or --root, or set S3FENCE_ROOT")
	}
	return opts, err
}

func applyRepair(ctx context.Context, s adminSite, r *scope.Repair) error {
	if r.Needed() && r.Rebuild != "" && !r.Workers && r.IssuerName == s.IssuerName { // rebuilding the fence takes a token
		exclusive := owner.Scope{Name: r.Scope, Site: s.at.At(r.Rebuild)}
		if err := exclusive.NoteLease(ctx, s.Issuer); err != nil {
			return err
		}
	}
	return r.Apply(ctx)
}

func numberedError(r *scope.Repair) error {
	above := "every number used so far"
	id := engine.NumberedIssuer()
	var top int64
	for _, p := range slices.Concat(r.Fences, r.Objects) {
		if p.Issuer == id {
			top = max(top, p.Number)
		}
	}
	if top > 1 {
		above += ", of which the highest found is " + id.Label(top)
	}
	return usage.Errorf("scope %s is numbered, and has no counter; "+
		"to rebuild its fence: s3fence init --numbered --exclusive URL --number N, where N is above %s", r.Scope, above)
}

// repairError adds the flags that help with err.
func repairError(r *scope.Repair, err error) error {
	counter, _ := errors.AsType[*issuer.Error](err)
	switch {
	case errors.Is(err, scope.ErrNoPrefixes), errors.Is(err, scope.ErrUnknownKind):
		return usage.Errorf("%v: pass %s; if its fence is under another root, pass that --root instead", err, prefixArguments(r))
	case errors.Is(err, scope.ErrOwnsNothing):
		return usage.Errorf("%v: reconcile it with --scan instead, and then give it prefixes with init", err)
	case errors.Is(err, scope.ErrNoEvidence):
		counter.Cures = []engine.Cure{engine.Fix("to scan the scope's objects, pass --scan s3://BUCKET/PREFIX for each place that the scope writes to")}
	}
	return err
}

// prefixArguments says how to pass the prefixes of a scope that has lost its fence.
func prefixArguments(r *scope.Repair) string {
	const exclusive, shared = "--exclusive URL for each prefix", "all its prefixes as arguments"
	switch {
	case r.Workers:
		return shared
	case r.Exclusive:
		return exclusive
	}
	return exclusive + " if it was exclusive, or " + shared + " if it was shared"
}
