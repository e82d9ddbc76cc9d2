package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// maxScopes limits the scopes that are remembered. Forgetting one costs more requests.
const maxScopes = 1 << 12

// A scopeState is what is known about a scope.
type scopeState struct {
	read   bool // the counter was read
	failed bool // the counter can't be read
	issuer guard.IssuerID
	number int64

	asked     bool                   // Options.Exclusive has been called
	exclusive *engine.ExclusiveScope // nil if the scope has no such fence
	broken    bool                   // its bad fence has been reported

	earlyFence, earlyCounter bool // it is known only from an early read

	old *oldFence // nil until it is read

	askedSince bool
	ownedSince time.Time // zero if it is unknown

	highest    guard.Record // of all versions seen
	key        string
	highestVer string
}

func (a *auditor) scope(name string) *scopeState {
	s := a.scopes[name]
	if s == nil {
		s = &scopeState{}
		a.scopes[name] = s
	}
	return s
}

// limitScopes forgets the scopes if there are too many, after it has checked their fences.
func (a *auditor) limitScopes(ctx context.Context) error {
	if len(a.scopes) < maxScopes {
		return nil
	}
	key := a.key // the findings are not about the current key
	a.key = nil
	err := a.fences(ctx)
	a.key = key
	clear(a.scopes)
	return err
}

// A boundedSet remembers its first maxScopes members.
type boundedSet map[string]bool

// add reports whether member may be new.
func (s boundedSet) add(member string) bool {
	known := s[member]
	if len(s) < maxScopes {
		s[member] = true
	}
	return !known
}

// wasLeft reports whether a scope was left. A fence that can't be read is reported at the end.
func (a *auditor) wasLeft(ctx context.Context, name string) bool {
	if parent := engine.ParentScope(name); parent != "" && a.wasLeft(ctx, parent) {
		return true
	}
	if f := a.scope(name).exclusive; f != nil {
		return engine.IsLeft(f.Claim())
	}
	return engine.IsLeft(a.oldFenceOf(ctx, name).claim)
}

// isIssued reports false for the record of a derived scope and for a signpost, whose numbers no counter has issued.
func isIssued(r guard.Record) bool { return engine.ParentScope(r.Scope) == "" && !isSignpost(r) }

// count compares a number with the scope's counter.
func (a *auditor) count(ctx context.Context, f *fenced, newest bool, early earlyReads) error {
	r := f.record
	if !isIssued(r) {
		return nil
	}
	if _, err := a.exclusive(ctx, r.Scope); err != nil || isExclusiveFence(a.key.own, r) {
		return err
	}
	s := a.scope(r.Scope)
	if r.Number > s.highest.Number && !engine.IsOwn(a.key.key) {
		s.highest = r
		s.key = a.key.key
		s.highestVer = f.version
	}
	if a.o.Counter == nil || s.failed || r.Issuer.Numbered() {
		return nil
	}
	s.useEarlyCounter(ctx, early)
	// The counter keeps advancing. A number is too high only if it exceeds a counter value
	// read after the number was seen.
	if !s.read || (r.Issuer == s.issuer && r.Number > s.number && !f.above) || (r.Issuer != s.issuer && newest && s.earlyCounter) {
		s.earlyCounter = false
		var err error
		if s.issuer, s.number, err = a.o.Counter(ctx, r.Scope); err != nil {
			if ctx.Err() != nil {
				return fmt.Errorf("read the counter of scope %s: %w", r.Scope, ctx.Err())
			}
			s.failed = true
			if err := a.confirmFence(ctx, r.Scope); err != nil {
				return err
			}
			if errors.Is(err, errors.ErrUnsupported) || a.wasLeft(ctx, r.Scope) {
				return nil
			}
			t := a.about(f.version, NoCounter, Warning, "the numbers of scope %s can't be checked against its counter: %v", r.Scope, err)
			t.Record = &r
			return a.found(t)
		}
		s.read = true
	}
	var t Finding
	switch {
	case r.Issuer != s.issuer && newest:
		t = a.about(f.version, MixedIssuer, Warning, "token %s is from issuer %s, but the counter of scope %s is issuer %s", r.Label(), r.Issuer, r.Scope, s.issuer)
	case r.Issuer == s.issuer && r.Number > s.number && !f.above:
		f.above = true
		t = a.about(f.version, AboveCounter, Violation, "token %s is higher than the counter of scope %s ever issued: it is at %d", r.Label(), r.Scope, s.number)
	default:
		return nil
	}
	t.Record = &r
	return a.found(t)
}

// fences checks the fence of each scope that has objects, and the lists of owners.
func (a *auditor) fences(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(a.scopes)) {
		var err error
		switch s := a.scopes[name]; {
		case s.key == "" || s.broken:
		case s.exclusive != nil:
			err = a.wentBack(ctx, name, s)
		default:
			err = a.checkOldFence(ctx, name)
		}
		if err != nil {
			return err
		}
	}
	return a.ownerLists(ctx)
}

// fenceFaults are the findings for the refusals of a bad fence.
var fenceFaults = map[guard.Reason]Kind{guard.ErrFenceLost: FenceLost, guard.ErrUnfenced: Unfenced, guard.ErrCorruptRecord: CorruptRecord}
