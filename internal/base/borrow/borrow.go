// Package borrow has the rule for a call that reads its caller's stream.
//
// Such a call must end with its context, even if a Read blocks, so it reads in another goroutine. But
// after a failure the caller may rewind the stream and try again, and a leftover Read would then take bytes
// from that attempt. So the call reads through a [Reader], and ends with [Reader.Return].
package borrow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// maxWait is how long [Reader.Return] waits for a Read in progress.
const maxWait = 500 * time.Millisecond

var (
	// ErrStillReading is part of the error of a call that has left a Read in progress.
	ErrStillReading = errors.New("a Read of the body is still in progress, so the reader must not be reused: to try again, open a new one")

	errReturned = errors.New("the call that read this stream has ended")
)

// addNote returns err with note added. An error that must keep its type does that itself.
func addNote(err, note error) error {
	if e, ok := err.(interface{ WithNote(err, note error) error }); ok { //nolint:errorlint // only the outermost type must be kept
		if noted := e.WithNote(err, note); noted != nil {
			return noted
		}
	}
	return fmt.Errorf("%w; %w", err, note)
}

// Managed is embedded by readers of this module whose owner deals with a leftover Read, or never reads
// them again. [Reader.Return] neither waits for such a Read nor reports it.
type Managed struct{}

func (Managed) managed() {}

// A managedReader embeds [Managed].
type managedReader interface{ managed() }

// A Reader is a caller's stream for the duration of one call. Its Reads run one at a time, and repeat the
// stream's first error. It can be passed to an inner call, which then leaves the wait to the outer one.
type Reader struct {
	Managed

	r         io.Reader
	pipe      bool
	progress  func(int64)
	reads     gate
	callbacks gate
	// These are guarded by reads.
	err       error
	delivered bool
}

// New borrows r. progress, unless nil, is called with the size of each Read that delivers bytes.
func New(r io.Reader, progress func(n int64)) *Reader {
	return &Reader{r: r, pipe: isPipe(r), progress: progress, reads: newGate(), callbacks: newGate()}
}

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (n int, err error) {
	err = errReturned
	r.reads.do(func() {
		if r.err == nil {
			n, r.err = r.r.Read(p)
			r.delivered = r.delivered || n > 0
		}
		err = r.err
	})
	if n > 0 && r.progress != nil {
		r.callbacks.do(func() { r.progress(int64(n)) })
	}
	return n, err
}

// Size returns the stream's length, or -1 if that is unknown.
func (r *Reader) Size() int64 {
	if sized, ok := r.r.(interface{ Size() int64 }); ok {
		return sized.Size()
	}
	return -1
}

// Return gives the stream back: no Read and no callback starts afterwards. It waits briefly for those in
// progress, and then returns the call's error err, with [ErrStillReading] added if a Read has not ended.
// A call that has succeeded needs no retry, so a nil error stays nil.
func (r *Reader) Return(ctx context.Context, err error) error {
	until := time.Now().Add(waitFor(ctx))
	r.reads.close()
	r.callbacks.close()
	r.callbacks.await(until)
	if _, managed := r.r.(managedReader); managed {
		return err
	}
	if r.pipe {
		until = time.Now()
	}
	if r.reads.await(until) || err == nil {
		return err
	}
	return addNote(err, ErrStillReading)
}

// Consumed reports whether the call has taken bytes from the stream, or may yet take some. Call it after Return.
func (r *Reader) Consumed() bool { return !r.reads.await(time.Now()) || r.delivered }

// isPipe reports whether r is known to be a pipe, a socket or a terminal, which nobody can rewind.
func isPipe(r io.Reader) bool {
	switch r := r.(type) {
	case *io.PipeReader, net.Conn:
		return true
	case *os.File:
		fi, err := r.Stat()
		return err == nil && fi.Mode()&(fs.ModeNamedPipe|fs.ModeSocket|fs.ModeCharDevice) != 0
	}
	return false
}

type limitKey struct{}

// WithLimit returns a context under which [Reader.Return] waits until t at the latest. The context's own
// deadline can't say that, because the wait usually begins when that deadline has passed.
func WithLimit(ctx context.Context, t time.Time) context.Context {
	return context.WithValue(ctx, limitKey{}, t)
}

// waitFor returns how long a call may wait for a Read.
func waitFor(ctx context.Context) time.Duration {
	if limit, ok := ctx.Value(limitKey{}).(time.Time); ok {
		return min(maxWait, time.Until(limit))
	}
	if deadline, ok := ctx.Deadline(); ok && time.Now().Before(deadline) { // the process may be killed then
		return min(maxWait, time.Until(deadline)/2)
	}
	return maxWait
}

// Loop calls read in another goroutine until read reports that it is done, and then returns true. If ctx
// ends first, Loop returns false immediately, and one call of read may still be in progress.
func Loop(ctx context.Context, read func() (done bool)) bool {
	done := make(chan struct{})
	go func() {
		for ctx.Err() == nil {
			if read() {
				close(done)
				return
			}
		}
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// A gate runs functions one at a time, until it is closed.
type gate struct {
	running chan struct{}
	closed  atomic.Bool
}

func newGate() gate { return gate{running: make(chan struct{}, 1)} }

func (g *gate) do(f func()) {
	g.running <- struct{}{}
	defer func() { <-g.running }()
	if !g.closed.Load() {
		f()
	}
}

func (g *gate) close() { g.closed.Store(true) }

// await reports whether the function in progress, if any, has ended by the given time.
func (g *gate) await(until time.Time) bool {
	select {
	case g.running <- struct{}{}:
	default:
		select {
		case g.running <- struct{}{}:
		case <-time.After(time.Until(until)):
			return false
		}
	}
	<-g.running
	return true
}
