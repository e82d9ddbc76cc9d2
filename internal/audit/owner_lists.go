package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// ownerLists compares the fence and the counter of each scope with its list of owners. An owner that only deleted,
// or found nothing to do, has left its number in no object.
func (a *auditor) ownerLists(ctx context.Context) error {
	if a.o.Owners == nil {
		return nil
	}
	var lists []ownerList
	for _, name := range slices.Sorted(maps.Keys(a.scopes)) {
		if s := a.scopes[name]; s.exclusive != nil && !s.broken && !a.restored[name] {
			lists = append(lists, ownerList{scope: name, home: s.exclusive.Home()})
		}
	}
	started := pipe(ctx, a, func(send func(ownerList) bool) {
		for _, l := range lists {
			l.last = start(ctx, a.readers, func(ctx context.Context) (*guard.Record, error) { return a.lastOwner(ctx, l.home, l.scope) })
			if !send(l) {
				return
			}
		}
	})
	for l := range started {
		if err := a.checkOwners(ctx, l); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// An ownerList is the read of a scope's list of owners under home.
type ownerList struct {
	scope, home string
	last        *future[*guard.Record]
}

// lastOwner returns the highest claim in a scope's list of owners, or nil if the list is empty.
func (a *auditor) lastOwner(ctx context.Context, home, name string) (*guard.Record, error) {
	owners, err := a.o.Owners(ctx, home, name)
	if err != nil || len(owners) == 0 {
		return nil, err
	}
	last := &guard.Record{Issuer: owners[0].Issuer, Scope: name, Sequence: 1, State: guard.Live}
	for _, o := range owners {
		if o.Issuer == last.Issuer {
			last.Number = max(last.Number, o.Number)
		}
	}
	return last, nil
}

// checkOwners reports a fence or a counter that is below the last owner of a scope. Either is read again after the
// list, because an owner may have begun in between.
func (a *auditor) checkOwners(ctx context.Context, l ownerList) error {
	claim, err := l.last.wait(ctx)
	if claim == nil {
		return err
	}
	name := l.scope
	last := *claim
	below, err := a.fenceBelow(ctx, last)
	if err != nil {
		return err
	}
	t := Finding{Severity: Violation, Key: engine.ScopeKey("", "claims", name), Record: &last}
	t.URL = l.home + t.Key
	switch {
	case below && a.restored.add(name):
		t.Kind = AboveFence
		t.Detail = fmt.Sprintf("token %s has claimed scope %s, but its fence is lower: an older one was restored; status shows the repair", last.Label(), name)
	case a.counterBelow(ctx, last):
		t.Kind = AboveCounter
		t.Detail = fmt.Sprintf("token %s has claimed scope %s, but its counter is lower: it was rolled back; status shows the repair", last.Label(), name)
	default:
		return nil
	}
	return a.found(t)
}

// fenceBelow reports whether the scope of claim has a fence with claim's issuer id and a lower number.
func (a *auditor) fenceBelow(ctx context.Context, claim guard.Record) (bool, error) {
	s := a.scopes[claim.Scope]
	if s.exclusive.Issuer != claim.Issuer || s.exclusive.Number >= claim.Number {
		return false, nil
	}
	s.asked = false
	f, err := a.exclusive(ctx, claim.Scope)
	return f != nil && f.Number < claim.Number, err
}

// counterBelow reports whether the counter that issued claim is below it, unless an object has already shown that.
func (a *auditor) counterBelow(ctx context.Context, claim guard.Record) bool {
	s := a.scopes[claim.Scope]
	if !s.read || s.issuer != claim.Issuer || engine.IsLeft(&claim) || s.number >= claim.Number || s.highest.Number > s.number {
		return false
	}
	id, number, err := a.o.Counter(ctx, claim.Scope)
	return err == nil && id == claim.Issuer && number < claim.Number
}
