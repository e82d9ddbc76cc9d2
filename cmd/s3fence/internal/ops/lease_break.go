package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
)

// leaseBreakJSON is what lease break prints. The lease is the one that it found.
type leaseBreakJSON struct {
	leaseJSON
	// Claimed is the number that fenced out the holder.
	Claimed  int64      `json:"claimed,omitempty"`
	Possible *time.Time `json:"possible_from,omitempty"`
}

func (op *Operator) leaseBreakCommand() *cli.Command {
	var yes bool
	var wait cli.WaitFlags
	c := cli.Declare(traits.Command{Scope: traits.UsesLease, NeedsExistingStore: true}, &cobra.Command{
		Use:   "break [URL]",
		Short: "Fence out the holder of a scope's lease, and release the lease",
		Long: `Break stops a job that hangs but still renews the lease for URL or --scope. It shows the
holder and asks for confirmation. It then claims the scope with a higher token, so that
the holder's writes are refused, and releases the lease. The holder notices at its next
heartbeat and stops its command. If another owner has acquired the lease in the meantime,
break changes nothing and exits with code 17.

Break waits until no request from the holder can still be applied.
That takes about a second if the holder is alive, and otherwise 3 minutes (13 on MinIO).
With --no-wait, the next owner waits instead.

A numbered scope has no lease. To replace its owner, run a command with a higher --number.`,
		Example: `  # 1. break a lease, from any machine, so that the next run can start
  s3fence lease break s3://bucket/reports/

  # 2. break a lease from a script, and record the reason
  s3fence lease break s3://bucket/reports/ --yes --owner 'incident 4711'

  # 3. break the lease of a named scope
  s3fence lease break --scope nightly/sales`,
		Args: cli.AtMostOneURL,
		RunE: func(c *cobra.Command, _ []string) error {
			return leaseBreak(c.Context(), op, yes)
		},
	})
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	wait.Add(c)
	c.Flags().Lookup("no-wait").Usage = "do not wait until the holder's requests have expired"
	return c
}

func leaseBreak(ctx context.Context, op *Operator, yes bool) error {
	scope, err := needLeasable(ctx, op)
	if err != nil {
		return err
	}
	held, err := op.scopes.Current.Holder(ctx)
	switch {
	case err != nil:
		return err
	case held.Version.IsZero():
		return neverLeased(scope)
	}
	j := leaseBreakJSON{leaseJSON: newLeaseJSON("lease-break", held)}
	var broken issuer.BrokenLease
	if !held.Free() {
		if broken, err = breakHeld(ctx, op, held, yes); err != nil {
			return err
		}
	}
	if broken.Token.IsZero() {
		j.Outcome = "released"
		return op.out.Say(j, "the lease of scope "+scope+" is free already")
	}
	j.Outcome = "broken"
	j.Claimed = broken.Token.Number()
	j.Possible = report.When(broken.Quiet)
	text := fmt.Sprintf("broke the lease of scope %s, which was held by %s", scope, console.Printable(held.String()))
	text += fmt.Sprintf("\nthe scope is claimed with token %d", j.Claimed)
	if j.Possible != nil {
		text += "\nrequests of the holder may arrive until " + j.Possible.Format(time.RFC3339) + "; the next owner waits for that"
	}
	return op.out.Say(j, text)
}

// breakHeld asks for confirmation, unless yes is set, and breaks the lease.
func breakHeld(ctx context.Context, op *Operator, held issuer.LeaseRecord, yes bool) (b issuer.BrokenLease, err error) {
	g, err := op.scopes.Current.RootGuard(ctx)
	if err != nil {
		return b, err
	}
	opts := issuer.LeaseOptions{Owner: owner.LeaseHolder(" (lease break)"), Logger: op.out.Log, Guard: g}
	if err := op.scopes.Current.CheckOwnable(ctx, g); err != nil {
		return b, err
	}
	leases, err := op.scopes.Current.Site.ProvenIssuer(ctx)
	if err != nil {
		return b, err
	}
	if err := op.confirmBreak(ctx, held, yes); err != nil {
		return b, err
	}
	if err := op.scopes.Current.CheckOuter(ctx); err != nil {
		return b, err
	}
	return issuer.BreakLease(ctx, leases, held.Token, opts)
}

// confirmBreak asks for confirmation, unless yes is set. It points out a holder that only appears to
// hang because it is waiting for a previous owner.
func (op *Operator) confirmBreak(ctx context.Context, held issuer.LeaseRecord, yes bool) error {
	if yes {
		return nil
	}
	who := report.Lease(held)
	if w := op.scopes.Current.Wait(ctx, held); w != nil && w.Holder != "" {
		const useless = "would end that healthy run, and would not shorten the wait"
		wait := console.Printable(w.String())
		return op.out.Confirm(ctx, who+"\n"+wait+".\nBreaking its lease "+useless+".\n", wait+"; breaking its lease "+useless)
	}
	if scope.Expired(held) {
		who += "; the next run takes it without a break"
		return op.out.Confirm(ctx, who+".\n", who+"; pass --yes to break it anyway")
	}
	return op.out.Confirm(ctx, who+"\nBreaking its lease stops its command.\n", who+"; pass --yes to break its lease")
}
