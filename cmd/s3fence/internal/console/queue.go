package console

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// A Queue is a writer that a stalled reader can't block. While the reader keeps up, Write returns when its bytes are
// written, which keeps them in order with those of other writers. Otherwise they are written later, in the background.
// It is safe for concurrent use.
type Queue struct {
	// Notice returns the line that takes the place of dropped writes. It may be replaced before the first write.
	Notice func(dropped int) []byte

	w io.Writer

	mu      sync.Mutex
	pending []message     // written one by one, since a pipe may mix a long write with another process's
	size    int           // of pending, in bytes
	dropped int           // how many writes were dropped after those in pending
	kept    int           // how many messages of [Queue.Lossless] are still to be written
	written int           // how many messages were written
	drained chan struct{} // closed when all bytes are written; nil if there are none
	stalled bool          // a Write has given up waiting for drained
	err     error         // of the last write to w
}

type message struct {
	text []byte
	keep bool // it is never dropped
}

const (
	// stallTime is how long a write may take before the reader counts as stalled.
	stallTime = time.Second
	// maxPending is how many bytes may wait for a stalled reader before further writes are dropped.
	maxPending = 4 << 20
	// goneTime is how long a reader may read nothing before [Queue.FlushLossless] gives it up.
	goneTime = 5 * time.Second
)

// NewQueue returns a Queue that writes to w.
func NewQueue(w io.Writer) *Queue {
	return &Queue{w: w, Notice: func(dropped int) []byte {
		return fmt.Appendf(nil, "s3fence: warning: %d messages were dropped, because this log was not being read\n", dropped)
	}}
}

// Write implements [io.Writer]. It reports no error for bytes that are written later, or dropped.
func (q *Queue) Write(p []byte) (int, error) { return q.write(message{text: p}) }

// Lossless returns a writer like q whose writes are never dropped. They stay in order with those to q.
func (q *Queue) Lossless() io.Writer { return lossless{q} }

type lossless struct{ q *Queue }

// Write implements [io.Writer].
func (l lossless) Write(p []byte) (int, error) { return l.q.write(message{text: p, keep: true}) }

func (q *Queue) write(m message) (int, error) {
	drained, stalled := q.add(m)
	if stalled {
		return len(m.text), nil
	}
	timer := time.NewTimer(stallTime)
	defer timer.Stop()
	select {
	case <-drained:
	case <-timer.C:
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.drained == drained {
		q.stalled = true
	} else if q.err != nil {
		return 0, q.err
	}
	return len(m.text), nil
}

func (q *Queue) add(m message) (drained chan struct{}, stalled bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if m.keep {
		q.kept++
		q.addNotice() // m may be a result, which must be the last line
	}
	if m.keep || q.size < maxPending {
		q.pending = append(q.pending, message{bytes.Clone(m.text), m.keep})
		q.size += len(m.text)
	} else {
		q.dropped++
	}
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
	return q.drained, q.stalled
}

// addNotice reports the dropped writes, if there are any. The caller holds mu.
func (q *Queue) addNotice() {
	if q.dropped > 0 {
		q.pending = append(q.pending, message{text: q.Notice(q.dropped)})
		q.dropped = 0
	}
}

// drain writes until nothing is pending.
func (q *Queue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.pending) > 0 {
		q.addNotice()
		batch := q.pending
		q.pending = nil
		q.size = 0
		for _, m := range batch {
			q.mu.Unlock()
			_, err := q.w.Write(m.text)
			q.mu.Lock()
			q.err = err
			q.written++
			if m.keep {
				q.kept--
			}
		}
	}
	close(q.drained)
	q.drained = nil
	q.stalled = false
}

// Flush waits until all bytes are written, and reports whether the last were. Once ctx has ended, it waits only as
// long as a write may take.
func (q *Queue) Flush(ctx context.Context) bool {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-ctx.Done():
		}
		select {
		case <-drained:
		case <-time.After(stallTime):
			return false
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err == nil
}

// FlushLossless is [Queue.Flush], but gives up a reader that has stopped once it has all messages of [Queue.Lossless].
func (q *Queue) FlushLossless(ctx context.Context) bool {
	for before := -1; ctx.Err() == nil; {
		q.mu.Lock()
		drained := q.drained
		gone := q.kept == 0 && q.written == before
		before = q.written
		q.mu.Unlock()
		if gone && drained != nil {
			return true
		}
		if drained == nil {
			break
		}
		select {
		case <-drained:
		case <-ctx.Done():
		case <-time.After(goneTime):
		}
	}
	return q.Flush(ctx)
}
