package dirsync

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// unchanging is like watched, but fails all reads once the file has changed in a way that forbids the write.
type unchanging struct{ f *File }

// ReadAt implements io.ReaderAt.
func (u unchanging) ReadAt(b []byte, off int64) (int, error) {
	n, err := watched(u).ReadAt(b, off)
	if u.f.changed.Load() || u.f.rewritten() { // after the read, so that it covers the last bytes too
		return 0, u.f.markChanged()
	}
	return n, err
}

// markChanged forbids the write, and returns the error for its body. ErrInvalid keeps the Guard from retrying.
func (f *File) markChanged() error {
	f.changed.Store(true)
	return fmt.Errorf("%w: %s %w", engine.ErrInvalid, f.path, ErrChanged)
}

// appendTime is how long an append may take to change a file's size, after it has changed the file's time.
const appendTime = 100 * time.Millisecond

// rewritten reports whether the file has changed without growing.
func (f *File) rewritten() bool {
	fi, err := f.f.Stat()
	switch {
	case err != nil: // checkSent compares the bytes
		return false
	case fi.Size() != f.size:
		return fi.Size() < f.size
	case fi.ModTime().Equal(f.time):
		return false
	}
	time.Sleep(appendTime)
	fi, err = f.f.Stat()
	return err != nil || fi.Size() <= f.size
}

// checkSent returns the check for each pass over the file's original range. If the file has grown, the first pass
// must match a second read, which shows that the file had all of those bytes at one time. Later passes must match
// the first.
func (f *File) checkSent(ctx context.Context) func(crc string) error {
	var first string
	return func(crc string) error {
		switch {
		case first != "":
		case f.Unchanged() == nil:
			first = crc
		case !bytes.Equal(f.readEnds(), f.ends):
			return f.markChanged()
		default:
			again, err := engine.Checksum{Algorithm: engine.CRCAlgorithm}.Of(ctx, engine.ReaderAt(unchanging{f}, f.size))
			if err != nil {
				return err
			}
			first = again.Value
		}
		if crc != first {
			return f.markChanged()
		}
		return nil
	}
}

// endSize is the number of bytes at each end of a file by which it is recognised.
const endSize = 4 << 10

// readEnds returns the first and the last bytes of the file's original range. They tell an append from a rewrite
// with longer content that came before the upload's first read, for example during a wait.
func (f *File) readEnds() []byte {
	b := make([]byte, min(f.size, 2*endSize))
	head := min(f.size, endSize)
	_, _ = f.at.ReadAt(b[:head], 0) // the upload reads these bytes too, and reports the error
	if tail := b[head:]; len(tail) > 0 {
		_, _ = f.at.ReadAt(tail, f.size-int64(len(tail)))
	}
	return b
}
