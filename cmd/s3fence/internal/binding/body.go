package binding

import (
	"bytes"
	"os"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/engine"
)

// lend returns data as the body of one put. The HTTP client can keep a reference to a finished request, so a large
// body would still be in memory when the next one arrives, unless release drops it.
func lend(data []byte) (body engine.Body, release func()) {
	if len(data) <= largeBody {
		return engine.Bytes(data), func() {}
	}
	lent := new(lentBytes)
	lent.reader.Store(bytes.NewReader(data))
	return engine.ReaderAt(lent, int64(len(data))), func() { lent.reader.Store(nil) }
}

type lentBytes struct{ reader atomic.Pointer[bytes.Reader] }

// ReadAt implements [io.ReaderAt].
func (l *lentBytes) ReadAt(p []byte, offset int64) (int, error) {
	r := l.reader.Load()
	if r == nil {
		return 0, os.ErrClosed
	}
	return r.ReadAt(p, offset)
}
