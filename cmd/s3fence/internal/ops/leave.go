package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// leaveJSON is what leave prints.
type leaveJSON struct {
	Op string `json:"op"` // leave
	cli.Failure
	DryRun     bool     `json:"dryrun,omitempty"`
	Scope      string   `json:"scope,omitempty"`
	URL        string   `json:"url"`
	Fence      string   `json:"fence,omitempty"`
	Tombstones int64    `json:"tombstones_removed"`
	Staged     int64    `json:"staged_removed"`
	KeyItems   int64    `json:"key_items_removed,omitempty"`
	Remains    []string `json:"remains,omitempty"`
	// With -r, Scopes lists the scopes that leave ends, and Earlier counts those that had already been left.
	Scopes  []string `json:"scopes,omitempty"`
	Earlier int64    `json:"left_before,omitempty"`
}

// leaveFlags are the flags of leave.
type leaveFlags struct {
	yes, dryRun, recursive bool
	wait                   cli.WaitFlags
}

// LeaveCommand returns the leave command.
func (op *Operator) LeaveCommand() *cli.Command {
	var o leaveFlags
	c := cli.Declare(traits.Command{EndsScope: true, Scope: traits.Inspects, NeedsExistingStore: true}, &cobra.Command{
		Use:   "leave URL",
		Short: "End a scope permanently, so that its prefixes need no s3fence",
		Long: `Leave ends the scope that owns URL, or the scope given by --scope, so that the prefix at
URL can be used without s3fence. This can't be undone, so leave asks for confirmation
unless you pass --yes.

Leave makes all of the scope's tokens permanently stale, and waits until its owners'
requests have expired. It never changes a live object or aborts a multipart upload, and it
prints what remains. Staged objects (temporary copies of uploads) don't show their scope,
so expire those with the rules of "s3fence policy --lifecycle".

First stop the scope's jobs and their schedules. Start other writers only after leave has
finished. Repeat the command if it was interrupted.

Leave changes nothing if a job holds the lease or is writing in an exclusive scope (exit
code 17), or if nothing under the prefix belongs to the scope (exit code 14). If the lease
is held, leave watches it for up to one TTL to see whether the holder is alive.

Leaving a shared scope takes five minutes, or 15 on MinIO, and then removes its key items
from the issuer. Pause the workers' triggers first: leave can't see running workers, and
their events fail from then on. It also works if the scope's fence or counter is lost.

Leaving an unconverted scope, which owns no prefix, takes five minutes, and then removes
its tombstones (the placeholders for deleted objects) under URL. Repeat the command for
each prefix that the scope wrote to, with the --root that its writers use. First end even
their paused processes, whose requests to create an object never expire.

With -r, leave ends every scope whose prefixes lie entirely under URL, such as one scope
for each day. It asks once and waits once. It changes nothing while any of those scopes is
in use. However, a job that uses --number holds no lease, so leave detects it only while
it is writing.

To use the prefix with s3fence again, for example as one combined scope or with a
different kind of numbering, run "s3fence init --scope URL", or add --workers.`,
		Example: `  # 1. preview the changes
  s3fence leave --dryrun s3://bucket/reports/

  # 2. end a scope without being asked for confirmation
  s3fence leave --yes s3://bucket/reports/

  # 3. list the daily scopes that must end before one job can own all of days/
  s3fence run s3://bucket/days/monday/ -- true
  s3fence leave -r --dryrun s3://bucket/days/

  # 4. end a named scope
  s3fence leave --yes --scope nightly/logs s3://bucket/logs/`,
		Args:              cli.AtMostOneURL,
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	c.Flags().BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	c.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "end every scope that lies entirely under URL")
	c.DryRunFlag(&o.dryRun)
	o.wait.Add(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if url := op.scopes.Choice.Scope; len(args) == 0 && scope.IsURL(url) {
			args = []string{url}
		}
		if err := cli.NamedArgs("URL")(c, args); err != nil {
			return err
		}
		j := leaveJSON{Op: "leave", DryRun: o.dryRun, URL: args[0]}
		run := runLeave
		if o.recursive {
			run = runLeaveAll
		}
		var text string
		err := checkUntrimmedScope(c.Context(), op, o.recursive)
		if err == nil {
			text, err = run(c.Context(), op, args[0], o, &j)
		}
		j.Outcome = "left"
		if err != nil {
			j.Failure = cli.NewFailure(err)
		}
		return op.reporter.SayEnd(j, text, err)
	}
	return c
}

// checkUntrimmedScope refuses a --scope that may mean either of two scopes. The flag is trimmed, but a key can end
// in white space, and leaving the wrong scope can't be undone.
func checkUntrimmedScope(ctx context.Context, op *Operator, recursive bool) error {
	untrimmed := op.scopes.Choice.Untrimmed
	if untrimmed == "" {
		return nil
	}
	at, err := cli.ParseLocation(op.scopes.Choice.Scope)
	if err != nil {
		return err
	}
	g, err := op.stores.Site.At("").Guard(ctx, at.Bucket)
	if err != nil {
		return err
	}
	meant := func(owned string) bool {
		return owned == untrimmed || (recursive && strings.HasPrefix(owned, untrimmed))
	}
	for f, err := range g.Overlapping(ctx, untrimmed) {
		if err != nil {
			return err
		}
		if slices.ContainsFunc(f.Owns, meant) {
			return usage.Errorf("the scope %q is ambiguous, because s3fence trims white space, but the untrimmed URL has a scope: "+
				"add a trailing slash, as in --scope %s, or remove the white space", strings.TrimSuffix(untrimmed, "/"), s3text.ShellWord(untrimmed))
		}
	}
	return nil
}

func runLeave(ctx context.Context, op *Operator, url string, o leaveFlags, j *leaveJSON) (text string, err error) {
	at, err := cli.ParseLocation(url)
	if err != nil {
		return "", err
	}
	name := op.scopes.Choice.Scope
	s, err := op.openAdmin(ctx, cmp.Or(name, url), traits.Inspects)
	if err == nil && s.url != "" {
		if err = op.scopes.Current.Exists(ctx); err != nil && s.IsShared(ctx, s.name, s.url) { // leaving it needs no counter
			err = nil
		}
	}
	j.Scope = s.name
	switch {
	case name == "" && errors.Is(err, engine.ErrNotFound):
		err = usage.Errorf("which scope? none owns exactly %s: pass --scope or set S3FENCE_SCOPE", url)
		if old := scope.UnconvertedAt(ctx, op.stores.Site, at.Folder().URL); old != "" {
			err = engine.WithCures(err, engine.Fix("an unconverted scope has written there; "+
				"to end that whole scope permanently, pass --scope "+old+" and the --root of its writers, at first with --dryrun"))
		}
		return "", err
	case err != nil:
		return "", err
	case op.scopes.Choice.InRunOf(s.name):
		return "", usage.Errorf("this is a run of scope %s, whose jobs must be stopped first: leave it outside the run", s.name)
	}
	d, err := s.Leave(ctx, j.Scope, at.Folder().URL, scope.LeaveOptions{DryRun: o.dryRun, Confirm: func(ctx context.Context, d scope.Departure) error {
		if err := needRoot(op, j.Scope, at, d); err != nil {
			return err
		}
		warnOfLastNumber(ctx, op, d.Fence)
		if o.yes {
			return nil
		}
		return op.out.Confirm(ctx, report.Departure(j.Scope, d, true)+"\nThis can't be undone, and is safe only if all jobs of the scope are stopped.\n", dryRunThenYes)
	}})
	if err == nil && o.dryRun {
		err = needRoot(op, j.Scope, at, d)
	}
	j.Fence = d.Fence.URL
	if err != nil {
		if s.noIssuer != nil && engine.ReasonOf(err) == engine.ErrIssuerRefuses {
			err = s.noIssuer
		}
		if engine.ReasonOf(err) == engine.ErrScopeMismatch && d.Counter && d.Fence.Exclusive == nil {
			err = engine.WithCures(err, engine.Fix("an unconverted scope that has written nothing blocks no prefix, so you don't need to end it"),
				engine.Fix("to give it prefixes instead, see docs/convert.md"))
		}
		return "", err
	}
	j.Tombstones = d.Tombstones
	j.Staged = d.Staged
	j.KeyItems = d.Items.Removed
	j.Remains = report.Remains(d)
	return report.Departure(j.Scope, d, o.dryRun) + "\nwhat remains:\n  " + strings.Join(j.Remains, "\n  "), nil
}

// warnOfLastNumber prints the last number of an unconverted numbered scope, before leaving erases it from the fence.
// A later scope can find that number only through this scope's objects, and there may be none.
func warnOfLastNumber(ctx context.Context, op *Operator, fence engine.ScopeState) {
	if fence.Exclusive != nil || !fence.Issuer.Numbered() || fence.Claim == nil || fence.Claim.Number == 0 {
		return
	}
	last := fence.Issuer.Label(fence.Claim.Number)
	op.out.Log.WarnContext(ctx, "the last number is "+last+", and a scope that follows may not find it; "+
		"to keep older builds out, make that scope with: s3fence init --numbered --number "+last+" --scope URL")
}

// needRoot refuses to end a scope under the default root if nothing shows that the scope uses that
// root. The scope's tokens are refused only if leave changes the fence that their writers read.
func needRoot(op *Operator, scope string, at cli.Location, d scope.Departure) error {
	if op.settings.Given.Root.Value != "" || d.Fence.Issuer != (engine.IssuerID{}) {
		return nil
	}
	return usage.Errorf("scope %s has no fence at the top of the bucket, so nothing was changed: "+
		"pass the --root that its writers use, or their tokens stay valid; if they use none, that is --root s3://%s", scope, at.Bucket)
}

const dryRunThenYes = "check with --dryrun, then run it with --yes"
