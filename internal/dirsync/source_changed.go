package dirsync

import (
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
)

// ErrBeingWritten is the [ErrChanged] of a file whose size or content changed during its upload.
var ErrBeingWritten = fmt.Errorf("%w", ErrChanged)

// unchanging is like watched, but fails all reads once the file has changed.
type unchanging struct{ f *File }

// ReadAt implements io.ReaderAt.
func (u unchanging) ReadAt(b []byte, off int64) (int, error) {
	n, err := watched(u).ReadAt(b, off)
	if err := u.f.checkUnchanged(); err != nil { // after the read, so that it covers the last bytes too
		return 0, err
	}
	return n, err
}

// checkUnchanged returns the error for the body of a file that has changed, or that can't be examined.
func (f *File) checkUnchanged() error {
	err := f.Unchanged()
	if f.changed.Load() || errors.Is(err, ErrChanged) {
		return f.markChanged()
	}
	if err != nil {
		f.failed.Store(true)
	}
	return err
}

// markChanged forbids the write, and returns the error for its body. ErrInvalid keeps the Guard from retrying.
func (f *File) markChanged() error {
	f.changed.Store(true)
	return fmt.Errorf("%w: %s %w", engine.ErrInvalid, f.path, ErrBeingWritten)
}

// checkSent returns the check that ends each pass over the file. For an upload in parts it runs after the last part
// was sent, which can be long after that part was read. All passes must have the same CRC.
func (f *File) checkSent() func(crc string) error {
	var first string
	return func(crc string) error {
		if first != "" && crc != first {
			return f.markChanged()
		}
		first = crc
		return f.checkUnchanged()
	}
}
