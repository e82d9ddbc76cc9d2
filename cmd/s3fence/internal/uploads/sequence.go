package uploads

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
	"github.com/s3fence/s3fence/internal/engine"
)

// openSequence takes the next sequence of the surrounding run, for a write under the run's
// token. It is 0, the default, outside of a run and with a token from a flag.
func openSequence(ctx context.Context, u *Uploader) (int64, error) {
	name := u.scopes.Choice.Sequence
	if name == "" || u.scopes.Choice.Source != resolve.Environment {
		return 0, nil
	}
	u.beginWriting(ctx)
	n, err := rundir.Sequence(name)(ctx)
	switch {
	case err == nil:
		return n, nil
	case ctx.Err() != nil:
		return 0, fmt.Errorf("interrupted, nothing was written: %w", ctx.Err())
	case errors.Is(err, engine.ErrInvalid):
		return 0, fmt.Errorf("take the run's next sequence: %w", err)
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: the run has ended, or the file was removed", err)
	}
	return 0, fmt.Errorf("take the run's next sequence from %s: %w: start a new run, or pass --sequence", name, err)
}

// beginWriting makes the run with this token wait for the whole command, which may read its input for a
// long time before it sends anything.
func (u *Uploader) beginWriting(ctx context.Context) {
	if u.settings.Env.Run == "" {
		return
	}
	tok, err := u.scopes.Choice.Token()
	if err != nil { // the write reports it
		return
	}
	end := u.settings.Env.Run.BeginWrite(ctx, tok)
	u.proc.AtExit(func() error {
		end()
		return nil
	})
}

// fromRun sets the sequence to the next one of the surrounding run, unless a flag
// sets it.
func (u *Uploader) fromRun(c *cobra.Command, sequence *int64) (err error) {
	if !c.Flags().Changed("sequence") {
		*sequence, err = openSequence(c.Context(), u)
	}
	return err
}

func sequenceFlag(f *pflag.FlagSet, n *int64) {
	f.Var(&cli.ParsedFlag[int64]{Value: n, Kind: "int", Text: "1", Parse: func(s string) (int64, error) {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < 1 || n > engine.MaxSequence {
			return 0, fmt.Errorf("writes are numbered from 1 to %d", int64(engine.MaxSequence))
		}
		return n, nil
	}}, "sequence", "sequence number of this write; increase it to write the same key again with the same token")
}
