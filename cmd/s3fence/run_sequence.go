package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/guard"
)

// openSequence takes the next sequence of the surrounding run, for a write under the run's
// token. It is 0, the default, outside of a run and with a token from a flag.
func openSequence(ctx context.Context, a *app) (int64, error) {
	name := a.getenv("S3FENCE_SEQUENCE")
	tok, tokFlag := a.setting("token")
	_, scopeFlag := a.setting("scope")
	if name == "" || tok == "" || tokFlag || scopeFlag {
		return 0, nil
	}
	n, err := nextSequence(ctx, name)
	switch {
	case err == nil:
		return n, nil
	case ctx.Err() != nil:
		return 0, fmt.Errorf("interrupted, nothing was written: %w", ctx.Err())
	case errors.Is(err, guard.ErrInvalid):
		return 0, fmt.Errorf("take the run's next sequence: %w", err)
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: the run has ended, or the file was removed", err)
	}
	return 0, fmt.Errorf("take the run's next sequence from %s: %w: start a new run, or give --sequence", name, err)
}

func nextSequence(ctx context.Context, name string) (n int64, err error) {
	lock := flock.New(name+".lock", flock.SetPermissions(0o600))
	if _, err := lock.TryLockContext(ctx, 2*time.Millisecond); err != nil {
		return 0, err
	}
	defer lock.Close()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	b, err := io.ReadAll(io.LimitReader(f, 64))
	if err != nil {
		return 0, err
	}
	n, err = strconv.ParseInt(strings.TrimSuffix(string(b), "\n"), 10, 64)
	switch {
	case err != nil || n < 0 || string(sequenceText(n)) != string(b):
		return 0, errors.New("the file is damaged")
	case n >= guard.MaxSequence:
		return 0, fmt.Errorf("%w: the token's last sequence is used up: start a new run", guard.ErrInvalid)
	}
	n++
	_, err = f.WriteAt(sequenceText(n), 0)
	return n, err
}

// sequenceText has a fixed width, so that it overwrites the previous one completely.
func sequenceText(n int64) []byte { return fmt.Appendf(nil, "%010d\n", n) }
