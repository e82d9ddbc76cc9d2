package uploads

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
)

// MvCommand returns the mv command.
func (u *Uploader) MvCommand() *cli.Command {
	return u.copyCommand(true, &cobra.Command{
		Use:   "mv SRC DST",
		Short: "Move an object to another key, using a fencing token",
		Long: `Mv copies SRC to DST as cp does, and then deletes SRC with the same token. SRC is deleted
only if it has not changed since it was copied.

If the token is not allowed to delete SRC, nothing is copied. If the delete fails after
the copy, both objects remain and mv reports the error.`,
		Example: `  # 1. rename an object
  s3fence mv --scope s3://bucket/reports/ s3://bucket/reports/today.csv s3://bucket/reports/2026-12-10.csv`,
	})
}

// A movedObject is the source or the destination of a move.
type movedObject struct {
	guard *engine.Guard
	cli.Location
}

// runMove moves the object that source describes, and reports the copy as j, then the delete.
func runMove(ctx context.Context, u *Uploader, j cli.WriteJSON, who heldToken, from, to movedObject, source engine.Info, o engine.CopyOptions) error {
	copied, deleted, err := to.guard.Move(ctx, who.tok, to.Key, from.Key, &engine.MoveOptions{CopyOptions: o, From: from.guard})
	if copied.Outcome == "" {
		if !errors.As(err, new(*engine.Refusal)) && errors.Is(err, engine.ErrReplayed) {
			err = fmt.Errorf("%w: to move this content, leave out --write-id", err)
		}
		err = u.scopes.SettleInterrupted(ctx, to.Bucket, to.Key, &copied, err)
		return u.sayWrite(j, who, copied, err)
	}
	if from.guard != to.guard {
		warnEncryption(ctx, u, to.guard, to.Key, source, o)
	}
	if err := u.sayWrite(j, who, copied, nil); err != nil {
		return err
	}
	if errors.Is(err, engine.ErrOutcomeUnknown) { // any other interruption would say that nothing was written
		err = u.scopes.SettleInterrupted(ctx, from.Bucket, from.Key, &deleted, err)
	}
	if err != nil {
		err = fmt.Errorf("the copy was made, but deleting %s failed: %w", from.URL, err)
	}
	return u.sayWrite(cli.WriteJSON{Op: "rm", URL: from.URL, DryRun: o.DryRun}, heldToken{}, deleted, err)
}
