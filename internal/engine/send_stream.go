package engine

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/s3fence/s3fence/internal/base/borrow"
)

// A stream is read once.
type stream struct {
	r     io.Reader
	spent bool
	read  int64
}

// An ownStream is a stream that the Guard itself has opened.
type ownStream struct {
	borrow.Managed
	io.Reader
}

// An exactReader fails unless r has exactly size bytes.
type exactReader struct {
	r          io.Reader
	size, read int64
}

// Read implements io.Reader.
func (e *exactReader) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	e.read += int64(n)
	switch {
	case e.read > e.size:
		err = fmt.Errorf("it is longer than the %d bytes that its store reported", e.size)
	case err == io.EOF && e.read < e.size:
		err = fmt.Errorf("%w: %d of %d bytes", io.ErrUnexpectedEOF, e.read, e.size)
	}
	return n, err
}

var errSpent = errors.New("the store dropped the parts, and the stream can't be read again: run it again from the start")

// shrink waits until all buffers are back, then returns a smaller pool of unallocated ones.
func shrink(ctx context.Context, buffers chan []byte, n int) chan []byte {
	for range cap(buffers) {
		select {
		case <-buffers:
		case <-ctx.Done():
			return buffers
		}
	}
	fewer := make(chan []byte, n)
	for range n {
		fewer <- nil
	}
	return fewer
}

// firstBuffer is the size in bytes that is allocated for a stream before any of it has arrived.
const firstBuffer = 32 << 10

// upTo reads n bytes, or fewer and returns io.EOF. It allocates as the bytes arrive.
func (s *stream) upTo(ctx context.Context, n int64) (b []byte, err error) {
	for err == nil && int64(len(b)) < n {
		grown := make([]byte, min(n, max(firstBuffer, 4*int64(len(b)))))
		had := copy(grown, b)
		var read int
		read, err = s.fill(ctx, grown[had:])
		b = grown[:had+read]
	}
	return b, err
}

// fill reads until b is full or the stream ends, in which case it returns io.EOF. It abandons
// a read in progress when the context ends.
func (s *stream) fill(ctx context.Context, b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	var n int
	var err error
	finished := borrow.Loop(ctx, func() bool {
		var more int
		more, err = s.r.Read(b[n:])
		n += more
		return n == len(b) || err != nil
	})
	if !finished {
		return 0, notSentYet("read the body", endOf(ctx))
	}
	s.read += int64(n)
	if err == nil || err == io.EOF {
		return n, err
	}
	return n, bodyError{err}
}
