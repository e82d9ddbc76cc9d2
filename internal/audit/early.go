package audit

// This file reads the fence and the counter of a scope before its first version is checked. Such an early read may be out of date
// by then, so it can only show that a version is in order. Whatever might be a finding is read again.

import (
	"cmp"
	"context"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// earlyReads are those of one scope. Each is nil if it was not started.
type earlyReads struct {
	fence   *future[*engine.ExclusiveScope]
	counter *future[engine.Counter]
}

// readEarly starts the reads that the check of e will need. started has those of earlier entries, by scope.
func (a *auditor) readEarly(ctx context.Context, e *entry, started map[string]earlyReads) {
	r := e.record
	if e.text == "" || e.corrupt != nil || !isIssued(r) {
		return
	}
	e.early = started[r.Scope]
	needsFence := e.early.fence == nil && a.o.Exclusive != nil
	needsCounter := e.early.counter == nil && a.o.Counter != nil && !r.Issuer.Numbered() && !isExclusiveFence(ownName(e.Key), r)
	if (!needsFence && !needsCounter) || scratchOf(e.Key) != "" {
		return
	}
	if needsFence {
		e.early.fence = start(ctx, a.readers, func(ctx context.Context) (*engine.ExclusiveScope, error) { return a.o.Exclusive(ctx, r.Scope) })
	}
	if needsCounter {
		e.early.counter = start(ctx, a.readers, func(ctx context.Context) (c engine.Counter, err error) {
			c.Issuer, c.Number, err = a.o.Counter(ctx, r.Scope)
			return c, err
		})
	}
	if len(started) >= maxScopes {
		clear(started)
	}
	started[r.Scope] = e.early
}

// useEarlyFence adopts the early read of the fence of e's scope, unless that fence is known already. It keeps
// such a fence for as long as the scope's versions are ordinary writes under its prefixes.
func (a *auditor) useEarlyFence(ctx context.Context, e entry) error {
	k := a.key
	r := e.record
	s := a.scope(r.Scope)
	if !s.asked && e.early.fence != nil {
		// After any other result, the fence is read again.
		if f, err := e.early.fence.wait(ctx); err == nil && f != nil && (!f.Workers || f.Number > 0) {
			a.noteFence(s, f)
			s.earlyFence = true
		}
	}
	if s.earlyFence && (k.own != "" || s.exclusive.Covers(k.url)) && r.State != guard.Deleted && k.unfenced.n == 0 {
		return nil
	}
	return a.confirmFence(ctx, cmp.Or(engine.ParentScope(r.Scope), r.Scope))
}

// confirmFence reads the fence of a scope again, if it is known only from an early read.
func (a *auditor) confirmFence(ctx context.Context, name string) error {
	s := a.scopes[name]
	if s == nil || !s.earlyFence {
		return nil
	}
	s.asked = false
	_, err := a.exclusive(ctx, name)
	return err
}

// useEarlyCounter adopts an early read of the scope's counter, unless it has failed or the counter is known already.
func (s *scopeState) useEarlyCounter(ctx context.Context, early earlyReads) {
	if s.read || early.counter == nil {
		return
	}
	if c, err := early.counter.wait(ctx); err == nil {
		s.issuer = c.Issuer
		s.number = c.Number
		s.read = true
		s.earlyCounter = true
	}
}
