package ops

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

// leaseJSON is what lease show prints, and part of what lease break prints.
type leaseJSON struct {
	Op string `json:"op"` // lease-show or lease-break
	cli.Failure
	Scope  string    `json:"scope"`
	Owner  string    `json:"owner"`
	Token  int64     `json:"token"`
	Issuer string    `json:"issuer"`
	Since  time.Time `json:"since"`
	Beat   time.Time `json:"last_heartbeat"`
	TTL    int64     `json:"ttl_ms"`
	Root   string    `json:"root,omitempty"`
	// Expired is set if the lease is known to have outlived its TTL.
	Expired bool `json:"expired,omitempty"`
	// WaitsFor and Quiet are as in status.
	WaitsFor string     `json:"waits_for,omitempty"`
	Quiet    *time.Time `json:"quiet,omitempty"`
	// Moves is set with --watch.
	Moves *bool `json:"moves,omitempty"`
}

func newLeaseJSON(op string, r issuer.LeaseRecord) leaseJSON {
	return leaseJSON{
		Op: op, Scope: r.Token.Scope(), Owner: r.Owner, Token: r.Token.Number(), Issuer: r.Token.Issuer().String(),
		Since: r.Since.UTC(), Beat: r.Beat.UTC(), TTL: r.TTL.Milliseconds(), Root: r.Root, Expired: scope.Expired(r),
	}
}

// needExisting finds the scope of a command that does not create it.
func needExisting(ctx context.Context, op *Operator) (scope string, err error) {
	if scope, err = op.scopes.Choice.NeedScope(); err == nil {
		err = op.scopes.FollowName(ctx, scope)
	}
	if err == nil {
		err = op.scopes.Current.Exists(ctx)
	}
	return scope, err
}

// needLeasable is [needExisting], and refuses a shared scope. The lease of any other can be read, even if its fence is lost.
func needLeasable(ctx context.Context, op *Operator) (scope string, err error) {
	if scope, err = needExisting(ctx, op); err != nil {
		return "", err
	}
	if err := op.scopes.Current.CheckOwnable(ctx, nil); errors.Is(err, engine.ErrForWorkers) {
		return "", err
	}
	return scope, nil
}

func neverLeased(scope string) error {
	return fmt.Errorf("scope %s was never leased: %w", scope, engine.ErrNotFound)
}

// LeaseCommand returns the lease command.
func (op *Operator) LeaseCommand() *cli.Command {
	c := cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "lease",
		Short: "Show who holds a scope's lease, or break the lease",
		Long: `A lease is an expiring lock that lets one job at a time work in a scope. "s3fence run"
acquires the lease and renews it with heartbeats. Safety does not depend on the lease: a
previous owner's writes are refused because they carry an older fencing token.`,
		Example: `  # 1. show which job holds the lease
  s3fence lease show s3://bucket/reports/

  # 2. fence out a job that hangs, so that the next run can start
  s3fence lease break s3://bucket/reports/`,
		Args: cli.OnlySubcommands,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	})
	var watch bool
	show := cli.Declare(traits.Command{Scope: traits.UsesLease, Monitors: true, NeedsExistingStore: true}, &cobra.Command{
		Use:   "show [URL]",
		Short: "Print who holds the lease of a scope",
		Long: `Show prints the current or last holder of the lease for URL or --scope, with its token,
when it acquired the lease, and its last heartbeat. The times come from the holder's
clock. Show also reports whether the lease is known to have expired, and whether a new
owner is waiting for a previous owner's requests to expire.

With --watch, show waits until the lease is renewed, which means that the holder is alive,
or until a whole TTL passes without a renewal, which means that another job may acquire
it.`,
		Example: `  # 1. show which job holds the lease
  s3fence lease show s3://bucket/reports/

  # 2. check whether the holder is still renewing the lease
  s3fence lease show s3://bucket/reports/ --watch --json | jq .moves`,
		Args: cli.AtMostOneURL,
		RunE: func(c *cobra.Command, _ []string) error {
			return leaseShow(c.Context(), op, watch)
		},
	})
	show.Flags().BoolVar(&watch, "watch", false, "wait for up to one TTL to see whether the lease is renewed")
	c.Add("", show, op.leaseBreakCommand())
	return c
}

func leaseShow(ctx context.Context, op *Operator, watch bool) error {
	scope, err := needLeasable(ctx, op)
	if err != nil {
		return err
	}
	leases, err := op.scopes.Site().ProvenIssuer(ctx)
	if err != nil {
		return err
	}
	var r issuer.LeaseRecord
	var moves bool
	if watch {
		r, moves, err = issuer.WatchLease(ctx, leases, scope)
	} else {
		r, err = leases.Lease(ctx, scope)
	}
	switch {
	case err != nil:
		return err
	case r.Version.IsZero():
		return neverLeased(scope)
	}
	j := newLeaseJSON("lease-show", r)
	j.Outcome = "held"
	if r.Released {
		j.Outcome = "released"
	}
	text := report.Lease(r) + "\n" + report.Heartbeat(r)
	if watch && !r.Released {
		j.Moves = &moves
		if moves {
			text += "\nit was renewed: its owner is alive"
		} else {
			text += "\nit was not renewed in all that time: others may take it"
		}
	}
	if w := op.scopes.Current.Wait(ctx, r); w != nil {
		j.WaitsFor = w.For
		j.Quiet = report.When(w.Quiet)
		text += "\n" + console.Printable(w.String())
	}
	return op.out.Answer(j, text)
}
