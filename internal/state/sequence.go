package state

// This file counts the writes under one token in a file, for the processes of one
// machine that share the token. s3fence run names such a file in S3FENCE_SEQUENCE.
//
// The file holds the last sequence as ten decimal digits and a line feed. It is changed in
// place, under a lock on a second file whose name ends in ".lock".

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
)

// CreateSequence creates a private file with a count of 0. A file that exists keeps its count. Several
// processes may call CreateSequence concurrently, if the file system has hard links.
func CreateSequence(name string) error {
	if _, err := os.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// A link appears with its content, so nobody reads the file while it is still empty.
	dir, _ := filepath.Split(name)
	draft := dir + fspath.TempName()
	defer func() { _ = os.Remove(draft) }()
	if createInPlace(draft) == nil && os.Link(draft, name) == nil {
		return nil
	}
	return createInPlace(name) // it exists by now, or the file system has no hard links
}

func createInPlace(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = f.Write(text(0))
	return errors.Join(err, f.Sync(), f.Close())
}

// SequenceInFile returns a function for [engine.SessionOptions.Next] that counts in the named file. It is safe
// for concurrent use. A file that is missing or damaged is an error, since a count that restarted would
// repeat sequences. After [engine.MaxSequence] the error is [engine.ErrInvalid].
func SequenceInFile(name string) func(context.Context) (int64, error) {
	var mu sync.Mutex // the file's lock is polled, which is slow among goroutines
	return func(ctx context.Context) (int64, error) {
		mu.Lock()
		defer mu.Unlock()
		return next(ctx, name)
	}
}

func next(ctx context.Context, name string) (n int64, err error) {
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
	case err != nil || n < 0 || string(text(n)) != string(b):
		return 0, errors.New("the file is damaged")
	case n >= engine.MaxSequence:
		return 0, fmt.Errorf("%w: the token's last sequence is used up: start a new run", engine.ErrInvalid)
	}
	n++
	_, err = f.WriteAt(text(n), 0)
	return n, err
}

// text has a fixed width, so that it overwrites the previous one completely.
func text(n int64) []byte { return fmt.Appendf(nil, "%010d\n", n) }
