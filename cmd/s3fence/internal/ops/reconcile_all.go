package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// reconcileAllJSON is the last line of token reconcile --all.
type reconcileAllJSON struct {
	Op string `json:"op"` // token-reconcile-all
	cli.Failure
	DryRun     bool   `json:"dryrun,omitempty"`
	IssuerURL  string `json:"issuer_url"`
	Scopes     int64  `json:"scopes"`
	Reconciled int64  `json:"reconciled"`
	Skipped    int64  `json:"skipped"`
}

func runReconcileAll(ctx context.Context, op *Operator, o reconcileFlags) error {
	switch {
	case op.scopes.Choice.RulesOut("") || len(o.owns) > 0 || o.shared:
		return usage.Errorf("--all takes neither --scope nor --exclusive nor --shared: those are for one scope")
	case !op.scopes.Choice.Joined.IsZero():
		return usage.Errorf("this is a run of scope %s, whose writers must be stopped first: reconcile outside the run", op.scopes.Choice.Joined.Scope())
	}
	s, err := op.openAdmin(ctx, "", traits.Repairs)
	if err == nil && s.Issuer != nil {
		_, err = s.at.ProvenIssuer(ctx)
	}
	if err != nil || (s.noIssuer != nil && !s.DefaultIssuer) { // URL scopes need no table
		return cmp.Or(err, s.noIssuer)
	}
	repairs, unlisted := planRepairs(ctx, op, s, o)
	if s.noIssuer != nil && slices.ContainsFunc(repairs, func(r *scope.Repair) bool { return r.IssuerName == s.IssuerName && !r.Numbered && !r.Left }) {
		return s.noIssuer
	}
	if len(repairs) == 0 || ctx.Err() != nil {
		return cmp.Or(s.noIssuer, unlisted, fmt.Errorf("%w: no counter in %s, and no fence or object of any scope", engine.ErrNotFound, s.IssuerName))
	}
	asked := !o.yes && !o.dryRun && slices.ContainsFunc(repairs, (*scope.Repair).Needed)
	if asked {
		if err := op.out.Confirm(ctx, plansText(repairs), dryRunThenYes); err != nil {
			return err
		}
	}
	sum := reconcileAllJSON{Op: "token-reconcile-all", DryRun: o.dryRun, IssuerURL: s.IssuerName, Scopes: int64(len(repairs))}
	for _, r := range repairs {
		err := r.Err
		if r.Numbered && r.Rebuild != "" {
			err = fmt.Errorf("%s: %w", r.Rebuild, numberedError(r))
		}
		plan := report.NewRepair(r, true)
		if r.Needed() && !asked {
			fmt.Fprint(op.out.Stderr, plan.Warnings())
		}
		if r.Needed() && !o.dryRun {
			err = applyRepair(ctx, s, r)
		}
		err = skipError(r, err)
		j := newReconcileJSON(r, o.dryRun, err)
		text := ""
		switch {
		case err != nil:
			sum.Skipped++
			op.reporter.Report(err)
		case r.Needed():
			sum.Reconciled++
			fallthrough
		default:
			text = j.Found() + "\n" + j.Did(o.dryRun)
		}
		if text != "" || op.out.JSON {
			if err := op.out.Say(j, text); err != nil {
				return err
			}
		}
	}
	if sum.Skipped > 0 {
		err = fmt.Errorf("%d of %s skipped", sum.Skipped, report.Count(sum.Scopes, "scope"))
	}
	return sum.end(op, cmp.Or(ctx.Err(), errors.Join(unlisted, err)))
}

func planRepairs(ctx context.Context, op *Operator, s adminSite, o reconcileFlags) ([]*scope.Repair, error) {
	opts, err := o.options(op, s.at, "")
	if err != nil {
		return nil, err
	}
	if bucket, _, _ := op.settings.IssuerBucket(); bucket != "" { // the issuer's bucket has a profile too
		opts.Roots = append(opts.Roots, "s3://"+bucket+"/")
	}
	bar := op.out.Terminal.Progress("scanning", console.Unknown, console.Objects)
	defer bar.End()
	opts.Progress = bar.At
	return s.PlanRepairs(ctx, opts)
}

// plansText describes the repairs that would change something.
func plansText(repairs []*scope.Repair) string {
	var b strings.Builder
	for _, r := range repairs {
		j := report.NewRepair(r, true)
		if r.Needed() {
			b.WriteString(j.Found() + "\n" + j.Did(true) + "\n" + j.Warnings())
		}
	}
	return b.String()
}

// skipError adds instructions to the error of a scope that --all skips.
func skipError(r *scope.Repair, err error) error {
	switch {
	case errors.Is(err, scope.ErrNoPrefixes), errors.Is(err, scope.ErrUnknownKind):
		return fmt.Errorf("%w: reconcile it with --scope %s, and %s", err, r.Scope, prefixArguments(r))
	case errors.Is(err, scope.ErrNoEvidence):
		return fmt.Errorf("%w: add a --scan for its bucket; if it never wrote, reconcile it with --scope %s", err, r.Scope)
	}
	return err
}

func (j reconcileAllJSON) end(op *Operator, err error) error {
	j.Outcome = "nothing-to-do"
	if j.Reconciled > 0 {
		j.Outcome = "reconciled"
	}
	if err != nil {
		j.Failure = cli.NewFailure(err)
	}
	verb := "reconciled"
	if j.DryRun {
		verb = "to reconcile"
	}
	text := fmt.Sprintf("%s: %d %s, %d in order, %d skipped", report.Count(j.Scopes, "scope"), j.Reconciled, verb, j.Scopes-j.Reconciled-j.Skipped, j.Skipped)
	return errors.Join(op.out.Say(j, text), err)
}
