package owner

import (
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// An Outlook is what the next owner of a scope faces if the current owner has crashed.
type Outlook struct {
	// Stopped and Beating say whether the heartbeat of a held lease is overdue or recent. An owner without a
	// lease has neither.
	Stopped, Beating bool

	start time.Time     // by the store's clock; zero if no request can still be applied
	watch time.Duration // how long a run must watch the lease before it can take it
}

// OutlookOf returns nil unless the owner's heartbeat has stopped, or its requests can still be applied. lease
// may be zero.
func OutlookOf(state engine.ScopeState, lease issuer.LeaseRecord) *Outlook {
	o := &Outlook{start: permitsOver(state.Exclusive)}
	if !lease.Free() {
		o.Stopped = scope.Stopped(lease)
		o.Beating = !o.Stopped
		o.watch = secondsUntil(lease.Expiry())
	}
	if engine.IsLeft(state.Claim) || (!o.Stopped && o.start.IsZero()) {
		return nil
	}
	if w := state.Waiting; w != nil && w.Until.After(o.start) {
		o.start = w.Until
	}
	return o
}

// permitsOver returns when the wait for the permits in f would end, or zero if there is none. f may be nil.
func permitsOver(f *engine.ExclusiveScope) time.Time {
	if f == nil {
		return time.Time{}
	}
	last := owned.LastPermit(f)
	// The store's dates have whole seconds, so the first date after that moment is a second later.
	if end := rules.StandardBounds().DeadAfter(last).Add(time.Second); end.After(f.Date) {
		return end
	}
	return time.Time{}
}

// String says when the next owner can start.
func (o *Outlook) String() string {
	text := "if the owner has crashed, the next owner can start "
	if o.Stopped {
		text = "the owner's heartbeat has stopped; the next owner can start "
	}
	if o.start.IsZero() {
		text += "now"
	} else {
		text += "at " + TimeOfDay(o.start) + ", when no earlier write can be applied any more"
	}
	if o.watch > 0 {
		text += fmt.Sprintf(" (a run first waits up to %v for the lease to expire)", o.watch)
	}
	return text
}
