package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

// start reads the flags that all commands share.
func (a *app) start(c *cobra.Command) error {
	a.proc.Choose(c)
	if err := a.parseRunURLs(); err != nil {
		return err
	}
	if err := errors.Join(trimEnvironment(), trimFlags(c.Flags())); err != nil {
		return err
	}
	a.out.LogFormat = cmp.Or(a.out.LogFormat, a.settings.Env.LogFormat)
	if !a.out.Quiet && !a.out.JSON && !a.settings.Env.DumbTerminal {
		a.out.Terminal = console.Watch(&a.out.Stdout, &a.out.Stderr)
	}
	if a.proc.Cmd.Host != nil {
		a.proc.Cmd.Host.QueueOutput()
	}
	a.out.ShowURLs(slices.Concat([]string{a.settings.Given.Scope.Value}, a.scopes.Further, a.proc.Operands()))
	a.out.URLs = append(a.out.URLs, a.settings.Env.Runs.URLs()...)
	if err := a.out.OpenLog(); err != nil {
		return err
	}
	if err := a.checkJobPosition(); err != nil {
		return err
	}
	if err := a.settings.Check(a.proc.Cmd); err != nil {
		return err
	}
	if err := a.refuseCarriageReturn(); err != nil {
		return err
	}
	a.scopes.Choice = resolve.Given(a.input())
	a.warnOfCarriageReturns(c, len(a.proc.Operands()))
	a.stores.Configure(a.adaptSite)
	a.scopes.Lookups.Site = a.stores.Site
	if a.proc.Cmd.Host != nil {
		a.proc.Cmd.Host.Begin()
	}
	a.ran = true
	if err := a.proc.StartTimeout(); err != nil {
		return err
	}
	return a.resolveScope(c.Context())
}

// input returns everything that can select the command's scope and token.
func (a *app) input() resolve.Input {
	c := a.proc.Cmd
	lease, _ := c.Flags().GetBool("lease")         // only serve has the flag
	_, tokenIsSet := os.LookupEnv("S3FENCE_TOKEN") // getenv can't tell an empty variable from an unset one
	return resolve.Input{
		Traits: c.Traits, Args: c.Flags().Args(), ScopeArgument: c.ScopeArgument, Leases: lease || c.Traits.Hosts == traits.Child, File: *c.File,
		Scope: a.settings.Given.Scope.ForResolve(), Token: a.settings.Given.Token.ForResolve(), Number: a.settings.Given.Number.ForResolve(), TokenIsSet: tokenIsSet,
		Runs: a.settings.Env.Runs, Sequence: a.settings.Env.Sequence, URLs: a.out.URLs, Lists: c.Host != nil && c.Host.ChecksBypass(),
	}
}

// resolveScope settles the command's scope and token, after the checks that must precede any request.
func (a *app) resolveScope(ctx context.Context) (err error) {
	if a.scopes.Choice.Source == resolve.TokenFlag && a.proc.Cmd.Traits.Scope == traits.TakesToken {
		if _, err := a.scopes.Choice.AwaitToken(ctx); errors.Is(err, context.Canceled) { // whatever needs the token reports other errors
			return err
		}
	}
	if err := a.checkBeforeOpening(); err != nil {
		return err
	}
	var failed string // the one of a run's URLs that the hints are about
	a.scopes.Choice, err = a.scopes.Choice.Resolve(ctx, func(ctx context.Context, q owner.Query) (s *owner.Scope, err error) {
		a.proc.Cmd.StartEarly(ctx)
		s, failed, err = a.scopes.FindWithFurther(ctx, q)
		if a.proc.Cmd.Host != nil {
			err = a.proc.Cmd.Host.StartError(err)
		}
		return s, err
	})
	a.scopes.Choice.Scope = cmp.Or(failed, a.scopes.Choice.Scope)
	return err
}

// checkBeforeOpening runs the checks that keep a mistyped --local from creating a store.
func (a *app) checkBeforeOpening() error {
	switch {
	case a.proc.Cmd.CheckFirst != nil:
		return a.proc.Cmd.CheckFirst(a.proc.Cmd.Flags().Args())
	case a.proc.Cmd.Traits.NeedsExistingStore:
		return a.settings.NeedLocalStore()
	case a.proc.Cmd.Traits.Writes:
		return a.scopes.NeedStoreOfToken()
	}
	return nil
}

// adaptSite lets the site announce waits and suggest commands.
func (a *app) adaptSite(s *site.Site) {
	s.Options.Waiting = func(w engine.Waiting) {
		if a.proc.Cmd.Host != nil {
			a.proc.Cmd.Host.FenceRead()
		}
		a.out.AnnounceWait(w)
	}
	s.Hint = func(c engine.Cure) string { return a.reporter.Invocation("").Hint(c) }
	if a.adapt != nil {
		a.adapt(s)
	}
}
