package dirsync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/s3fence/s3fence/internal/engine"
)

// An extra is a file of a mirror whose name no object has.
type extra struct {
	Entry
	nth       int
	wasThere  bool  // it is unchanged since before the listing
	hasObject bool  // its object has appeared since the listing
	hidden    error // why its object may exist unlisted
}

// reportTemporary yields the temporary files of other downloads that still exist. It reports whether the sequence
// continues.
func (s *syncDown) reportTemporary(yield func(Result, error) bool) bool {
	for _, e := range s.temporary {
		_, err := s.dir.Lstat(filepath.FromSlash(e.Name))
		if err == nil && !yield(Result{Name: e.Name, File: e.Path, Outcome: Kept, Why: ErrTemporary, Nth: s.nth}, nil) {
			return false
		}
	}
	return true
}

// deleteExtras deletes the extra files that are older than the listing, unless a download has failed or an
// object may be hidden.
func (s *syncDown) deleteExtras(ctx context.Context, extras []extra, failed bool, yield func(Result, error) bool) error {
	gone := extras[:0]
	for _, e := range extras {
		r := Result{Name: e.Name, File: e.Path, Nth: e.nth}
		switch {
		case e.hidden != nil:
			failed = true
		case e.wasThere && !e.hasObject:
			gone = append(gone, e)
			continue
		default:
			r.Bytes = e.Size
			r.Outcome = Kept
			r.Why = engine.ErrPreconditionFailed
		}
		if !yield(r, e.hidden) {
			return errStopped
		}
	}
	switch err := s.tooMany(len(gone)); {
	case failed || s.over.Load():
		if n := len(gone); n > 0 {
			return fmt.Errorf("%w; deletions skipped: %d", ErrNotDeleted, n)
		}
		return nil
	case err != nil:
		return err
	case s.taken == 0 && !s.AllowEmptySource && len(gone) > 0: // it became empty meanwhile
		return s.empty("there is nothing")
	}
	for i, e := range gone {
		if err := ctx.Err(); err != nil {
			return err
		}
		r := Result{Name: e.Name, File: e.Path, Bytes: e.Size, Outcome: engine.Removed, Nth: s.nth + i}
		err := s.remove(e.Entry)
		switch {
		case errors.Is(err, engine.ErrPreconditionFailed):
			r.Outcome = Kept
			r.Why = engine.ErrPreconditionFailed
			err = nil
		case err != nil:
			r.Outcome = ""
		}
		if !yield(r, err) {
			return errStopped
		}
		if err != nil && s.o.FailFast {
			return nil
		}
	}
	return nil
}

// remove removes a file that has not changed since it was found. On a file system that
// has more than one name for a file, a download may have replaced it meanwhile.
func (s *syncDown) remove(e Entry) error {
	name := filepath.FromSlash(e.Name)
	fi, err := s.dir.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return inDir("remove", s.dir, name, err)
	case !os.SameFile(fi, e.info) || !fi.Mode().IsRegular() || fi.Size() != e.Size || !fi.ModTime().Equal(e.Time):
		return fmt.Errorf("%w: %s changed after it was found", engine.ErrPreconditionFailed, e.Path)
	case s.o.DryRun:
		return nil
	}
	if err := s.dir.Remove(name); err != nil {
		return inDir("remove", s.dir, name, err)
	}
	return nil
}
