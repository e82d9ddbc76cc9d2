package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
	"github.com/s3fence/s3fence/internal/engine"
)

// openSequence takes the next sequence of the surrounding run, for a write under the run's
// token. It is 0, the default, outside of a run and with a token from a flag.
func openSequence(ctx context.Context, a *app) (int64, error) {
	name := a.choice.Sequence
	if name == "" || a.choice.Source != resolve.Environment {
		return 0, nil
	}
	a.beginWriting(ctx)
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
func (a *app) beginWriting(ctx context.Context) {
	if a.env.run == "" {
		return
	}
	tok, err := a.choice.Token()
	if err != nil { // the write reports it
		return
	}
	end := a.env.run.BeginWrite(ctx, tok)
	a.closers = append(a.closers, func() error {
		end()
		return nil
	})
}
