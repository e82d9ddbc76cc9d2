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
	due  time.Time
	done chan struct{}
}

// NewPacer returns a Pacer for a store on which a write without readers has taken this long.
func NewPacer(alone time.Duration) *Pacer {
	return &Pacer{timeout: 100*time.Millisecond + 2*alone}
}

// Begin announces a write. The writer must call end when that has returned.
func (p *Pacer) Begin() (end func()) {
	w := &write{time.Now().Add(p.timeout), make(chan struct{})}
	p.current.Store(w)
	return func() { close(w.done) }
}

// GiveWay pauses a reader while a write is overdue.
func (p *Pacer) GiveWay() {
	if w := p.current.Load(); w != nil && time.Now().After(w.due) {
		<-w.done
	}
}
