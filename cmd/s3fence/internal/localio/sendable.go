package localio

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"

	humanize "github.com/dustin/go-humanize"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// Rehearse yields each file of a directory, with the error that its upload under prefix would have with any
// token. An error without a file ends it.
func Rehearse(ctx context.Context, dir string, w dirsync.Walk, prefix string) iter.Seq2[dirsync.Result, error] {
	return func(yield func(dirsync.Result, error) bool) {
		nth := 0
		for f, err := range dirsync.Dir(dir).Files(ctx, w) {
			if err != nil {
				yield(dirsync.Result{}, err)
				return
			}
			res := dirsync.Result{Name: f.Name, File: f.Path, Key: prefix + f.Name, Nth: nth}
			if !yield(res, checkSendable(f, res.Key)) {
				return
			}
			nth++
		}
	}
}

func checkSendable(f dirsync.Entry, key string) error {
	if err := checkReadable(f); err != nil {
		return sdkerr.Worded(err.Error(), errors.Join(dirsync.ErrUnreadable, err))
	}
	if err := engine.CheckKey(key); err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	if err := checkSize(f.Path, f.Size); err != nil {
		return sdkerr.Worded(err.Error(), engine.ErrInvalid) // the upload's reason
	}
	return nil
}

// checkReadable tries to open a file. One that has vanished is left for the upload to report.
func checkReadable(f dirsync.Entry) error {
	if f.Err != nil {
		return f.Err
	}
	file, err := os.Open(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("read the source: %w", err)
	}
	return file.Close()
}

func checkSize(path string, size int64) error {
	if size <= engine.MaxObject {
		return nil
	}
	return usage.Errorf("%s has %s; s3fence writes objects of at most 5 TiB: split the file, or leave it out",
		console.Printable(path), humanize.IBytes(uint64(size)))
}
