package ops

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

type tokenJSON struct {
	Op     string `json:"op"`
	Token  int64  `json:"token"`
	Number string `json:"number,omitempty"`
	Scope  string `json:"scope"`
	Issuer string `json:"issuer"`
	Text   string `json:"text"`
	Home   string `json:"home,omitempty"`
}

func newTokenJSON(op string, t engine.Token) tokenJSON {
	return tokenJSON{
		Op: op, Token: t.Number(), Number: report.Number(t.Issuer(), t.Number()),
		Scope: t.Scope(), Issuer: t.Issuer().String(), Text: t.String(), Home: t.Home(),
	}
}

// TokenCommand returns the token command.
func (op *Operator) TokenCommand() *cli.Command {
	c := cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "token",
		Short: "Issue or inspect a fencing token, or repair a counter",
		Long: `A fencing token belongs to one scope, and has a higher number than every token issued for
that scope before it. Get the token before the work begins, so that s3fence can refuse the
writes of jobs that started earlier.`,
		Example: `  # 1. take a token, do the work, and then upload with that token
  TOKEN=$(s3fence token issue --scope s3://bucket/reports/) &&
    python report.py &&
    s3fence put --token "$TOKEN" report.csv s3://bucket/reports/today.csv`,
		Args: cli.OnlySubcommands,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	})
	c.Add("", cli.Declare(traits.Command{Scope: traits.TakesToken, IssuesToken: true, AsWorker: true}, &cobra.Command{
		Use:   "issue",
		Short: "Issue a new token for --scope and print it",
		Long: `Issue prints a token with the next number from the counter of --scope. If the scope is
exclusive, issue also claims it, and prints the token only once the previous
owner can no longer write. In a numbered scope, issue claims the scope with --number; a
named numbered scope also needs --root.

An exclusive scope's counter records the scope's root, and issues no token while the lease
is held. Inside "s3fence run", asking for the run's own scope returns the run's token
instead of a new one.

In a shared scope, a token fences out nobody. The commands that get it with --token need
the scope's issuer too, because that keeps an item for each key.`,
		Example: `  # 1. keep the token in a variable; in a shared file, an older run could read a newer run's token
  TOKEN=$(s3fence token issue --scope s3://bucket/reports/)

  # 2. use one token for all steps of a build; pass your build number
  TOKEN=$(s3fence token issue --scope s3://www/ --number 1)

  # 3. issue a token for a shared scope
  s3fence token issue --scope nightly/logs`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return tokenIssue(c.Context(), op) },
	}), cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "show TOKEN",
		Short: "Print the number, scope and issuer of a token",
		Long: `Show validates a token, given directly or as @FILE, and prints its number, scope and
issuer.`,
		Example: `  # 1. inspect a token
  s3fence token show "$S3FENCE_TOKEN"`,
		Args: cli.NamedArgs("TOKEN"),
		RunE: func(_ *cobra.Command, args []string) error {
			t, err := resolve.ReadToken(args[0])
			if err != nil {
				return err
			}
			text := fmt.Sprintf("token   %s\nscope   %s\nissuer  %s", t.Label(), t.Scope(), t.Issuer())
			if t.Home() != "" {
				text += "\nhome    " + console.Printable(t.Home()) + " (exclusive)"
			}
			return op.out.Answer(newTokenJSON("token-show", t), text)
		},
	}), op.reconcileCommand())
	return c
}

func tokenIssue(ctx context.Context, op *Operator) error {
	scope, err := op.scopes.Choice.NeedScope()
	if err != nil {
		return err
	}
	if t := op.scopes.Choice.Joined; t.Scope() == scope {
		return op.out.Answer(newTokenJSON("token-issue", t), t.String())
	}
	if err := op.scopes.FollowName(ctx, scope); err != nil {
		return err
	}
	g, err := op.scopes.Current.RootGuard(ctx)
	if err != nil {
		return err
	}
	o, err := op.scopes.Take(ctx, op.scopes.Current, g, owner.Options{})
	if err == nil {
		err = o.Claim(ctx)
	}
	if err != nil {
		return claimError(o.Claimed, err)
	}
	return op.out.Answer(newTokenJSON("token-issue", o.Token), o.Token.String())
}
