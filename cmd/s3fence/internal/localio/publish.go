package localio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Set is the files of a directory that is to be published.
type Set struct {
	// Files are sorted by name, and Size is their total size.
	Files []SetFile
	Size  int64

	dir fspath.Watch
}

// A SetFile is a file of a Set.
type SetFile struct {
	Name, Path string

	walked fs.FileInfo // nil if it was gone by then
}

// ReadSet walks a directory. The caller must close the Set.
func ReadSet(ctx context.Context, dir string, w dirsync.Walk) (*Set, error) {
	s := &Set{dir: fspath.WatchDir(dir)}
	if err := s.walk(ctx, dir, w); err != nil {
		s.Close()
		return nil, err
	}
	slices.SortFunc(s.Files, func(a, b SetFile) int { return strings.Compare(a.Name, b.Name) })
	return s, nil
}

func (s *Set) walk(ctx context.Context, dir string, w dirsync.Walk) error {
	for f, err := range dirsync.Dir(dir).Files(ctx, w) {
		if err == nil {
			err = checkReadable(f)
		}
		if err == nil && len(s.Files) == publish.MaxFiles {
			err = usage.Errorf("%s has more than %d files, the limit of a set", dir, publish.MaxFiles)
		}
		if err == nil {
			err = checkSize(f.Path, f.Size)
		}
		if err != nil {
			return err
		}
		walked, _ := os.Stat(f.Path) // Open reports the error
		s.Files = append(s.Files, SetFile{Name: f.Name, Path: f.Path, walked: walked})
		s.Size += max(f.Size, 0)
	}
	if len(s.Files) == 0 {
		return usage.Errorf("there is no file to publish in %s", dir)
	}
	return nil
}

// Close releases the directory.
func (s *Set) Close() { s.dir.Stop() }

// Open opens the i-th file, and may be called concurrently for different files. Open and done fail if the file has
// changed since the walk, or the directory is no longer the same. progress, if not nil, counts the bytes that are sent.
func (s *Set) Open(i int, progress func(n int64)) (body engine.Body, done func() error, err error) {
	file := &s.Files[i]
	f, err := dirsync.OpenFile(file.Path)
	if err != nil {
		return body, nil, cmp.Or(s.checkDir(), err)
	}
	if err := s.checkDir(); err != nil { // after opening, so that f is from this directory
		return body, nil, errors.Join(err, f.Close())
	}
	r := f.ReaderAt()
	if r == nil {
		return body, nil, errors.Join(usage.Errorf("%s is not a regular file: publish needs the size before it reads a file", file.Path), f.Close())
	}
	if !file.isAsWalked() {
		return body, nil, errors.Join(whenIdle(fmt.Errorf("the directory %w, at %s", dirsync.ErrChanged, file.Path)), f.Close())
	}
	if progress != nil {
		r = &summedFirst{r: r, then: dirsync.Counted(r, f.Size(), progress), size: f.Size()}
	}
	return engine.ReaderAt(r, f.Size()), func() error {
		err := f.Unchanged()
		if errors.Is(err, dirsync.ErrChanged) {
			err = whenIdle(err)
		}
		return errors.Join(cmp.Or(s.checkDir(), err), f.Close())
	}, nil
}

// whenIdle adds the fix to the error of a file that has changed.
func whenIdle(err error) error {
	return fmt.Errorf("%w: publish when nothing is writing to the directory", err)
}

func (s *Set) checkDir() error {
	if err := s.dir.Check(); err != nil {
		return fmt.Errorf("%w during the upload: publish again", err)
	}
	return nil
}

// isAsWalked also compares identities, because reproducible builds give all files the same time.
func (f *SetFile) isAsWalked() bool {
	is, err := os.Stat(f.Path)
	return err == nil && os.SameFile(is, f.walked) && is.Size() == f.walked.Size() && is.ModTime().Equal(f.walked.ModTime())
}

// summedFirst is read once for its checksum, and then sent.
type summedFirst struct {
	r, then io.ReaderAt
	size    int64
	summed  atomic.Bool
}

// ReadAt implements io.ReaderAt.
func (s *summedFirst) ReadAt(b []byte, off int64) (int, error) {
	if s.summed.Load() {
		return s.then.ReadAt(b, off)
	}
	n, err := s.r.ReadAt(b, off)
	if off+int64(n) >= s.size {
		s.summed.Store(true)
	}
	return n, err
}
