package audit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// isExclusiveFence reports whether r is the record of the fence of any scope but an
// unconverted one that was never left. No counter issued its number. The number identifies it, because a Table has no other
// metadata. own is the [ownName] of its key.
func isExclusiveFence(own string, r guard.Record) bool {
	return r.Number == math.MaxInt64 && strings.HasPrefix(own, "scopes/")
}

// exclusive returns the fence of a scope, nil if it is unconverted or unknown. A fence that is missing or
// damaged is reported once, and also yields nil.
func (a *auditor) exclusive(ctx context.Context, name string) (*engine.ExclusiveScope, error) {
	s := a.scope(name)
	if s.asked || engine.ParentScope(name) != "" || a.o.Exclusive == nil {
		return s.exclusive, nil
	}
	f, err := a.o.Exclusive(ctx, name)
	a.noteFence(s, f)
	if r, ok := errors.AsType[*guard.Refusal](err); ok {
		if kind, ok := fenceFaults[r.Reason]; ok {
			s.broken = true
			key := a.key // the finding is not about the current key
			defer func() { a.key = key }()
			a.key = nil
			return nil, a.found(Finding{Kind: kind, Severity: Violation, Key: r.Key, URL: r.URL, Detail: r.Detail + "; token reconcile rebuilds it"})
		}
	}
	return f, err
}

// noteFence records a result of Options.Exclusive.
func (a *auditor) noteFence(s *scopeState, f *engine.ExclusiveScope) {
	s.asked = true
	s.exclusive = f
	s.earlyFence = false
	if f != nil && f.Workers && !engine.IsLeft(f.Claim()) && !slices.Contains(a.sum.SharedPrefixes, f.Owns[0]) {
		a.sum.SharedPrefixes = append(a.sum.SharedPrefixes, f.Owns...)
	}
}

// inExclusive reports whether the current key is owned by the scope of this name. A
// scope whose fence is broken may own any key.
func (a *auditor) inExclusive(ctx context.Context, name string) (bool, error) {
	f, err := a.exclusive(ctx, name)
	return a.key.own == "" && ((f != nil && f.Covers(a.key.url)) || a.scope(name).broken), err
}

// copiedIn reports whether the current key is or was owned by a scope, and r is the record of another
// scope that has prefixes. The key's owner may delete such a copy.
func (a *auditor) copiedIn(ctx context.Context, r guard.Record) (bool, error) {
	_, ofURL := scopename.Bucket(r.Scope) // it has a prefix, but its fence may be in another bucket
	if !ofURL && a.scope(r.Scope).exclusive == nil {
		return false, nil
	}
	owners, err := a.ownersOf(ctx)
	return len(owners) > 0, err
}

// dateUnfenced revises the finding t, about a current object that has no fence record and was written at the given
// time, if a scope owns the key. It stays a violation unless the object precedes the scope's first owner,
// or is a folder marker, which has no data.
func (a *auditor) dateUnfenced(ctx context.Context, t *Finding, written time.Time, isMarker bool) error {
	f, err := a.ownerOf(ctx)
	if f == nil {
		return err
	}
	s := a.scope(f.Scope)
	if !s.askedSince {
		s.askedSince = true
		if s.ownedSince, err = a.o.OwnedSince(ctx, f); err != nil { // the finding is only more severe
			a.o.Logger.DebugContext(ctx, "the scope's first owner is unknown", "error", err)
		}
	}
	start := "the first recorded owner of exclusive scope " + f.Scope
	started := "exclusive scope " + f.Scope + " had its first owner"
	if f.Workers {
		start = "shared scope " + f.Scope
		started = start + " was created"
	}
	known := !s.ownedSince.IsZero() && !written.IsZero()
	switch {
	case isMarker:
		t.Severity = Warning
		t.Detail = "it is a folder marker that was written without s3fence"
	case f.Claim() == nil || (known && !written.After(s.ownedSince)):
		t.Severity = Warning
		t.Detail = "it carries no fence record, and is older than " + start
	case known:
		t.Detail = "it was written without s3fence at " + written.UTC().Format(time.RFC3339) + ", after " + started
	default:
		t.Detail = "it carries no fence record, and nothing shows that it is older than " + f.Kind() + " scope " + f.Scope +
			"; if it is, tell the audit since when s3fence is in use"
	}
	return ctx.Err()
}

// ownerOf returns the fence of the scope that owns the current key, nil if none is known to.
func (a *auditor) ownerOf(ctx context.Context) (*engine.ExclusiveScope, error) {
	owners, err := a.ownersOf(ctx)
	for _, f := range owners {
		if !engine.IsLeft(f.Claim()) {
			return f, nil
		}
	}
	return nil, err
}

// ownersOf returns the scopes whose prefixes contain the current key, including those that were left.
func (a *auditor) ownersOf(ctx context.Context) (owners []*engine.ExclusiveScope, err error) {
	if a.o.ExclusiveScopes == nil || a.key.own != "" {
		return nil, nil
	}
	if !a.listedOwners {
		a.listedOwners = true
		// If the listing fails, the finding is only more severe.
		a.owners, err = a.o.ExclusiveScopes(ctx)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		} else if err != nil {
			a.o.Logger.DebugContext(ctx, "the scopes can't be listed", "error", err)
		}
	}
	for _, f := range a.owners {
		if f.Covers(a.key.url) {
			owners = append(owners, f)
		}
	}
	return owners, nil
}

// wentBack reports an exclusive fence that is below a number in the objects. Every writer in an
// exclusive scope claims it first, so an older fence was restored. Workers claim nothing, and need only a floor.
func (a *auditor) wentBack(ctx context.Context, name string, s *scopeState) error {
	if f := s.exclusive; f.Workers && f.Number == 0 {
		return a.found(Finding{Kind: FenceLost, Severity: Violation, URL: f.URL, Detail: "nothing can be written under " + strings.Join(f.Owns, " and ") + ": " + f.Unfinished().Detail})
	}
	below := func(f *engine.ExclusiveScope) bool {
		return f != nil && !f.Workers && f.Issuer == s.highest.Issuer && f.Number < s.highest.Number
	}
	if !below(s.exclusive) {
		return nil
	}
	s.asked = false // an owner may have begun since the fence was read
	f, err := a.exclusive(ctx, name)
	if err != nil || !below(f) || !a.restored.add(name) {
		return err
	}
	return a.found(Finding{
		Kind: AboveFence, Severity: Violation, Key: s.key, VersionID: s.highestVer, Record: &s.highest, Other: f.Claim(),
		Detail: fmt.Sprintf("token %s has written, but the fence of exclusive scope %s is at %s: an older one was restored; "+
			"reconciling the scope with its objects rebuilds it", s.highest.Label(), name, f.Issuer.Label(f.Number)),
	})
}

// stray reports a current object that does not belong under the prefix of a scope, and
// a tombstone that a conversion or leaving should have removed.
func (a *auditor) stray(ctx context.Context, f *fenced) (reported bool, err error) {
	var t Finding
	switch r := f.record; {
	case r.State == guard.Deleted && a.wasLeft(ctx, r.Scope):
		t = a.about(f.version, Tombstone, Warning, "scope %s was left, and other readers see this as data; repeat leaving for this prefix to remove it", r.Scope)
	case f.exclusive && r.State == guard.Deleted:
		t = a.about(f.version, Tombstone, Warning,
			"it is from before scope %s was converted, and other readers see it as data; repeat the conversion to remove it", r.Scope)
	case f.inherited && r.State == guard.Deleted:
		t = a.about(f.version, Tombstone, Warning,
			"it is from scope %s, and other readers see it as data; to remove it, repeat init for the named scope that owns the key, "+
				"or in a URL scope stop the writers and delete the key as an absent one", r.Scope)
	case f.exclusive || f.inherited:
		return false, nil
	default:
		owner, err := a.ownerOf(ctx)
		if err != nil || owner == nil || owner.Scope == r.Scope {
			return false, err
		}
		t = a.about(f.version, MixedScope, Warning, "it belongs to scope %s, so %s scope %s, which owns the key, "+
			"can replace or delete it only if the other scope can't write that key", r.Scope, owner.Kind(), owner.Scope)
	}
	t.Record = &f.record
	return true, a.found(t)
}
