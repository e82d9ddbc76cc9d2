package ops

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// runLeaveAll is leave -r.
func runLeaveAll(ctx context.Context, op *Operator, url string, o leaveFlags, j *leaveJSON) (text string, err error) {
	at, err := cli.ParseLocation(url)
	if err != nil {
		return "", err
	}
	if op.scopes.Choice.RulesOut(url) {
		return "", usage.Errorf("-r selects the scopes by the URL: leave out --scope")
	}
	d, err := scope.LeaveAll(ctx, op.stores.Site, at.Folder().URL, scope.LeaveAllOptions{DryRun: o.dryRun, Confirm: func(ctx context.Context, d scope.Departures) error {
		if o.yes {
			return nil
		}
		return op.out.Confirm(ctx, report.Departures(d, true)+"\nThis can't be undone, and is safe only if all jobs of these scopes are stopped.\n", dryRunThenYes)
	}})
	if errors.Is(err, engine.ErrNotFound) && len(d.Ended) == 0 && d.Earlier == 0 {
		err = usage.Mark(err) // as without -r
	}
	if err != nil {
		return "", err
	}
	j.Tombstones = d.Tombstones
	j.Staged = d.Staged
	j.KeyItems = d.Items.Removed
	j.Earlier = d.Earlier
	for _, f := range d.Ended {
		j.Scopes = append(j.Scopes, f.Scope)
	}
	j.Remains = report.Staying(d)
	return report.Departures(d, o.dryRun), nil
}
