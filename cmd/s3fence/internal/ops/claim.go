package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// claimShowJSON is what claim --show prints.
type claimShowJSON struct {
	Op  string `json:"op"` // claim-show
	URL string `json:"url"`
	cli.Failure
	cli.FenceJSON
	Owner *report.Owner `json:"owner,omitempty"`
	report.Exclusive
}

// ClaimCommand returns the claim command.
func (op *Operator) ClaimCommand() *cli.Command {
	var o engine.ClaimOptions
	var show bool
	var wait cli.WaitFlags
	c := cli.Declare(traits.Command{Scope: traits.TakesToken}, &cobra.Command{
		Use:   "claim [URL]",
		Short: "Claim a scope, so that writes with older tokens are refused for every key",
		Long: `Claim writes the token's number to the scope's fence, the object that records the highest
claimed token. Writers check the fence, so writes with a lower number are refused from
then on, even for keys that the new owner never wrote. A shared scope has no owner, so claim
refuses it.

To select the scope, pass the URL of its prefix, --scope or --token. Claim returns only when
no request from a previous owner can still be applied. It returns immediately if that owner
exited cleanly, in about a second if that owner is still running, and otherwise within 3
minutes (13 on MinIO).

With --show, claim prints the current owner of --scope and changes nothing.`,
		Example: `  # 1. claim the scope with a new token, which fences out every running job
  s3fence claim --scope s3://bucket/reports/

  # 2. show the current owner
  s3fence claim --show --scope s3://bucket/reports/`,
		Args:              cli.AtMostOneURL,
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	f := c.Flags()
	f.BoolVar(&show, "show", false, "print the current owner of --scope, and change nothing")
	c.DryRunFlag(&o.DryRun)
	wait.Add(c)
	c.CheckFirst = func(args []string) error {
		if show && (op.scopes.Choice.Scope != "" || len(args) > 0) { // a missing scope has its own error
			return op.settings.NeedLocalStore()
		}
		return op.scopes.NeedStoreOfToken()
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if show {
			if err := op.scopes.Choice.CheckTokenFlag(c.Context()); err != nil {
				return err
			}
		}
		for _, url := range args {
			if err := applyClaimURL(c.Context(), op, show, url); err != nil {
				return err
			}
		}
		if err := claimHome(c.Context(), op, show, len(args) > 0); err != nil {
			return err
		}
		bucket, err := claimBucket(c.Context(), op, show, args)
		if err != nil {
			return err
		}
		if show {
			return showClaim(c.Context(), op, bucket)
		}
		return runClaim(c.Context(), op, bucket, &o)
	}
	return c
}

// claimHome finds the root of the scope.
func claimHome(ctx context.Context, op *Operator, show, hasURL bool) error {
	if !show {
		return op.scopes.FollowChoice(ctx, "")
	}
	if _, err := op.scopes.Choice.NeedScope(); err != nil {
		return err
	}
	// A reader may have no issuer, so ask it only if nothing else says where to look.
	if op.scopes.Choice.Found == nil && (op.settings.Given.Root.Value != "" || hasURL) {
		return nil
	}
	_, err := needExisting(ctx, op)
	return err
}

// claimBucket returns the bucket whose root to use.
func claimBucket(ctx context.Context, op *Operator, show bool, urls []string) (string, error) {
	for _, u := range urls {
		bucket, _, err := cli.ParseURL(u)
		return bucket, err
	}
	bucket, _, err := op.scopes.Site().RootOf("")
	if err != nil || bucket != "" {
		return bucket, err
	}
	if s := op.scopes.Current; s != nil && !show { // a name without a home can't be claimed in any bucket
		err = s.CheckOwnable(ctx, nil)
	}
	return "", cmp.Or(err, usage.Errorf("which bucket? pass a URL or --root, or set S3FENCE_ROOT"))
}

func runClaim(ctx context.Context, op *Operator, bucket string, o *engine.ClaimOptions) error {
	g, err := op.scopes.Guard(ctx, bucket)
	if err != nil {
		return err
	}
	if err := op.scopes.Choice.NeedToken(); err != nil {
		return err
	}
	held, err := op.scopes.Take(ctx, op.scopes.Current, g, owner.Options{Claim: *o})
	if err == nil {
		err = held.Claim(ctx)
	} else if !op.scopes.Current.Numbered() {
		return err
	}
	tok := held.Token
	fresh := held.Fresh
	res := held.Claimed
	err = claimError(res, err)
	if err == nil && !o.DryRun {
		op.settings.Env.Run.NoteAttempt()
	}
	j := cli.WriteJSON{Op: "claim", URL: res.URL, DryRun: o.DryRun}
	j.Fill(res, err)
	text := ""
	if err == nil {
		text = fmt.Sprintf("%s scope %s with token %s", cli.OutcomeText(string(res.Outcome), false), tok.Scope(), tok.Label())
		if o.DryRun {
			text = fmt.Sprintf("would claim scope %s with token %s", tok.Scope(), tok.Label())
		}
		if w := res.Waiting; w != nil {
			text += fmt.Sprintf(", then wait %s", w.For.Round(time.Second))
		}
		if res.Previous != nil {
			text += fmt.Sprintf(", previously token %s", res.Previous.Label())
		}
		if _, ofURL := scopename.Bucket(tok.Scope()); !ofURL { // a URL scope's fence is always at the top level of its bucket
			text += ": " + console.Printable(res.URL)
		}
	}
	if fresh || (tok == op.scopes.Choice.Joined && !tok.IsZero()) {
		j.TokenText = tok.String()
	}
	if fresh {
		text += "\ntoken " + tok.String()
	}
	return op.reporter.SayEnd(j, text, err)
}

// claimError words err, which may be nil, for a command whose only write is the claim with the result res.
func claimError(res engine.Result, err error) error {
	if w, ok := errors.AsType[*engine.WaitError](err); ok { // its message would wrongly say that nothing was written
		return sdkerr.Worded("interrupted while waiting; the scope is claimed, but a previous owner's requests can be applied until "+
			owner.TimeOfDay(w.PossibleFrom), err)
	}
	if errors.Is(err, engine.ErrClaimUnconfirmed) {
		return &engine.Refusal{
			Reason: engine.ErrOutcomeUnknown, Key: res.Key, URL: res.URL, Offered: res.Record, Err: err,
			Cures: []engine.Cure{engine.Fix("repeat the command; if it has a --number, that may be used up, so pass the next attempt, as in 5.2 after 5")},
		}
	}
	return err
}

func showClaim(ctx context.Context, op *Operator, bucket string) error {
	scope, err := op.scopes.Choice.NeedScope()
	if err != nil {
		return err
	}
	g, err := op.scopes.Guard(ctx, bucket)
	if err != nil {
		return err
	}
	rootBucket, root, err := op.scopes.Site().RootOf(bucket)
	if err != nil {
		return err
	}
	j := claimShowJSON{Op: "claim-show", URL: "s3://" + rootBucket + "/" + engine.ScopeFenceKey(root, scope)}
	var r *engine.Record
	f, err := g.ExclusiveScope(ctx, op.scopes.Site().Home, scope)
	switch {
	case f != nil:
		r = f.Claim()
		j.Exclusive = report.NewExclusive(f)
	case err == nil:
		r, err = g.Claimed(ctx, scope)
	}
	switch {
	case f != nil && f.Workers && !engine.IsLeft(r):
		r = nil
		err = fmt.Errorf("scope %s is shared, so it has no claim: %w", scope, engine.ErrNotFound)
	case err == nil && r == nil:
		err = fmt.Errorf("scope %s was never claimed: %w: %s holds no claim", scope, engine.ErrNotFound, j.URL)
	}
	j.FenceJSON = cli.NewFenceJSON(r)
	if err != nil {
		j.Failure = cli.NewFailure(err)
		return op.reporter.SayEnd(j, "", err)
	}
	j.Outcome = string(engine.Claimed)
	text := fmt.Sprintf("scope %s is claimed with token %s (issuer %s, write id %s)", r.Scope, r.Label(), r.Issuer, r.WriteID)
	if f != nil {
		text = fmt.Sprintf("exclusive scope %s is claimed with token %s (issuer %s)", scope, r.Label(), r.Issuer)
		j.Rows(func(name, value string) { text += "\n" + name + " " + console.Printable(value) })
	}
	if engine.IsLeft(r) {
		j.Outcome = "left"
		text = "scope " + scope + " was left, and takes no more writes"
	}
	if by := g.OwnerOf(ctx, op.scopes.Site().Home, *r); by != nil {
		j.Owner = report.NewOwner(by)
		text = text + "\nowner " + console.Printable(report.OwnerRow(*by))
	}
	return op.out.Answer(j, text)
}
