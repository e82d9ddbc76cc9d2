package storefault

import (
	"sync/atomic"
	"time"
)

// A Pacer keeps a search for torn reads from starving its own writer.
//
// In such a search, one writer replaces an object while others read it without a break. A MinIO cluster
// lets a writer in only when nobody reads the key, so the readers must pause. They do so only for a
// write that is overdue, since one that is merely slow may tear at its end.
type Pacer struct {
	timeout time.Duration
	current atomic.Pointer[write]
}

type write struct {
	due   time.Time
	done  chan struct{}
	reads atomic.Int64 // since the write began
}

// manyReads is the number of reads during one write after which readers sleep briefly between reads.
// A fake clock advances only while all goroutines are blocked. Without that sleep, a write that waits
// for a timer, as the embedded store's may, would neither end nor become overdue.
const manyReads = 1000

// NewPacer returns a Pacer for a store on which a write without readers has taken this long.
func NewPacer(alone time.Duration) *Pacer {
	return &Pacer{timeout: 100*time.Millisecond + 2*alone}
}

// Begin announces a write. The writer must call end when that has returned.
func (p *Pacer) Begin() (end func()) {
	w := &write{due: time.Now().Add(p.timeout), done: make(chan struct{})}
	p.current.Store(w)
	return func() { close(w.done) }
}

// GiveWay pauses a reader while a write is overdue. A reader calls it once for each read.
func (p *Pacer) GiveWay() {
	switch w := p.current.Load(); {
	case w == nil:
	case time.Now().After(w.due):
		<-w.done
	case w.reads.Add(1) > manyReads:
		select {
		case <-w.done:
		case <-time.After(time.Microsecond):
		}
	}
}
