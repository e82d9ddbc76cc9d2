package localio

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/transfer"
)

// Set returns the files of a directory that is to be published, sorted by name, and their total size.
func Set(ctx context.Context, dir string, w transfer.Walk) (files []transfer.Entry, size int64, err error) {
	for f, err := range transfer.Dir(dir).Files(ctx, w) {
		if err == nil {
			err = checkReadable(f)
		}
		if err == nil && len(files) == publish.MaxFiles {
			err = usage.Errorf("%s has more than %d files, the limit of a set", dir, publish.MaxFiles)
		}
		if err == nil {
			err = checkSize(f.Path, f.Size)
		}
		if err != nil {
			return nil, 0, err
		}
		files = append(files, f)
		size += max(f.Size, 0)
	}
	if len(files) == 0 {
		return nil, 0, usage.Errorf("there is no file to publish in %s", dir)
	}
	slices.SortFunc(files, func(a, b transfer.Entry) int { return strings.Compare(a.Name, b.Name) })
	return files, size, nil
}

// OpenUnchanging opens a file of a set, which must not change until done is called. progress, if not
// nil, counts the bytes that are sent.
func OpenUnchanging(name string, progress func(n int64)) (body guard.Body, done func() error, err error) {
	f, err := transfer.OpenFile(name)
	if err != nil {
		return body, nil, err
	}
	r := f.ReaderAt()
	if r == nil {
		return body, nil, errors.Join(usage.Errorf("%s is not a regular file: publish needs the size before it reads a file", name), f.Close())
	}
	if progress != nil {
		r = &summedFirst{r: r, then: transfer.Counted(r, f.Size(), progress), size: f.Size()}
	}
	return guard.ReaderAt(r, f.Size()), func() error {
		err := f.Unchanged()
		if errors.Is(err, transfer.ErrChanged) {
			err = fmt.Errorf("%w: publish when nothing is writing to the directory", err)
		}
		return errors.Join(err, f.Close())
	}, nil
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
