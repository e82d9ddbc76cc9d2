package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/prove"
)

// proveJSON is what prove prints for each claim, and at the end.
type proveJSON struct {
	Op  string `json:"op"` // prove-claim, prove
	URL string `json:"url"`
	cli.Failure
	Claim  string `json:"claim,omitempty"`
	Says   string `json:"says,omitempty"`
	Holds  *int   `json:"holds,omitempty"`
	Claims *int   `json:"claims,omitempty"`
	Millis int64  `json:"ms"`
}

// errNotProven is the error of prove if a claim does not hold, or could not be checked.
var errNotProven = errors.New("not proven")

// ProveCommand returns the prove command.
func (op *Operator) ProveCommand() *cli.Command {
	var plain, all bool
	c := cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "prove URL [CLAIM...]",
		Short: "Check s3fence's guarantees on your own store, within a minute",
		Long: `Prove runs the scenarios in docs/internals/verification.md, or only those that you name.
In each scenario, two owners send real requests that try to break a guarantee. The output
calls each guarantee a claim. This is not the store test, which doctor and init run.

Prove writes under a new, randomly named prefix below URL, and deletes its objects at the
end, even after Ctrl-C. A versioned bucket keeps their old versions. Prove takes no number
from a counter and touches no other object. It sends about 200 requests, two of which
carry 16 MiB. On a store other than AWS, run "s3fence init" first. A claim is "not
checked" if s3fence refuses a write that its scenario needs.

If the bucket has a default Object Lock retention, prove requests a 20-second retention
for its objects. Without s3:PutObjectRetention it warns and continues, and the default
retention locks them.

With --plain, prove sends ordinary PUTs that bypass s3fence, and every scenario except
"together" fails. This shows that the checks can detect a violation.

The exit code is 0 if all guarantees hold, and 1 if any fails or could not be checked.`,
		Example: `  # 1. check all guarantees
  s3fence prove s3://bucket/some/prefix

  # 2. run only the paused-writer scenarios
  s3fence prove s3://bucket paused same-bytes`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage.Errorf("which bucket? s3fence prove s3://BUCKET/PREFIX")
			}
			return nil
		},
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			var names []string
			for _, c := range slices.Concat(prove.Claims(), prove.ExclusiveClaims()) {
				names = append(names, c.Name)
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			if all && len(args) > 1 {
				return usage.Errorf("--all and claim names are mutually exclusive")
			}
			return proveClaims(c.Context(), op, args[0], args[1:], plain)
		},
	})
	c.Flags().BoolVar(&plain, "plain", false, "run the scenarios with plain PUTs that bypass s3fence, to see them fail")
	c.Flags().BoolVar(&all, "all", false, "run every scenario; this is the default if you name none")
	return c
}

func proveClaims(ctx context.Context, op *Operator, url string, names []string, plain bool) error {
	bucket, prefix, err := cli.ParseURL(url)
	if err != nil {
		return err
	}
	scratch, s, err := op.stores.Site.ForScratch(ctx, bucket, prefix)
	if err != nil {
		return err
	}
	source, err := scratch.Profile(ctx, bucket)
	if err != nil {
		return err
	}
	if !plain {
		if err := engine.New(s.Store, &engine.Options{Profile: source}).CheckStore(ctx, true); err != nil {
			return err
		}
		op.scopes.Site().WarnOfSuspension(ctx, bucket)
	}
	var saying error
	results, err := prove.Run(ctx, prove.Target{
		Store: s.Store, Profile: source, Prefix: prefix, Logger: op.out.Log, Plain: plain,
		Done: func(r prove.Result) {
			if r.Err != nil && ctx.Err() != nil {
				return // interrupted: it says nothing about the claim
			}
			j := proveJSON{Op: "prove-claim", URL: url, Claim: r.Claim.Name, Says: r.Claim.Says, Millis: r.Duration.Milliseconds()}
			j.Outcome = "holds"
			text := fmt.Sprintf("holds   %-14s %s", r.Claim.Name, r.Claim.Says)
			if r.Err != nil {
				j.Failure = cli.NewFailure(r.Err)
				j.Outcome = "broken"
				if !errors.Is(r.Err, prove.ErrBroken) {
					j.Outcome = "failed"
				}
				verdict := j.Outcome
				if safelyRefused(r.Err) {
					verdict = "not checked"
				}
				text = fmt.Sprintf("%-7s %-14s %s\n        %s", verdict, r.Claim.Name, r.Claim.Says, console.Printable(console.OneLine(r.Err.Error())))
			}
			saying = errors.Join(saying, op.out.Answer(j, text))
		},
	}, names...)
	holds := 0
	all := len(results)
	j := proveJSON{Op: "prove", URL: url, Holds: &holds, Claims: &all}
	for _, r := range results {
		j.Millis += r.Duration.Milliseconds()
		if r.Err == nil {
			holds++
		}
	}
	if err = errors.Join(err, saying); err == nil && holds < all {
		err = fmt.Errorf("%w: %d of %d claims hold on %s", errNotProven, holds, all, url)
	}
	j.Outcome = "proven"
	if err != nil {
		j.Failure = cli.NewFailure(err)
	}
	return op.reporter.SayEnd(j, fmt.Sprintf("%d of %d claims hold on %s", holds, all, console.Printable(url)), err)
}

// safelyRefused reports whether a scenario ended early because s3fence refused one of its writes.
func safelyRefused(err error) bool {
	r, refused := errors.AsType[*engine.Refusal](err)
	return refused && r.Reason != engine.ErrOutcomeUnknown && !r.MayHaveApplied && !errors.Is(err, prove.ErrBroken)
}
