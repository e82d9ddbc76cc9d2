package audit

// This file checks what unconverted scopes have stored, before and after their conversion.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// An oldFence is the result of Options.Fence.
type oldFence struct {
	claim *guard.Record
	err   error
}

// oldFenceOf reads the fence of a scope for which Options.Exclusive has found none.
func (a *auditor) oldFenceOf(ctx context.Context, name string) oldFence {
	s := a.scope(name)
	if s.old == nil {
		s.old = new(oldFence)
		if !s.broken && a.o.Fence != nil {
			s.old.claim, s.old.err = a.o.Fence(ctx, name)
		}
	}
	return *s.old
}

// isSignpost reports whether r is the record with which a conversion has replaced the fence in one of a scope's other buckets.
func isSignpost(r guard.Record) bool { return string(r.Issuer[:]) == scopename.Signpost }

// inherited reports whether a shared scope owns or has owned the current key, and treats an object of the named scope
// there as unfenced. It does if that scope can't write the key, or was derived from one that can't, or from the owner.
func (a *auditor) inherited(ctx context.Context, name string) (bool, error) {
	if _, ofURL := scopename.Bucket(name); ofURL {
		return false, nil
	}
	owners, err := a.ownersOf(ctx)
	if !slices.ContainsFunc(owners, func(f *engine.ExclusiveScope) bool { return f.Workers && f.Scope != name }) {
		return false, err
	}

	parent := cmp.Or(engine.ParentScope(name), name)
	switch f, err := a.exclusive(ctx, parent); {
	case err != nil || a.scope(parent).broken:
		return false, err
	case f != nil: // it is the owner, was left, or has other prefixes
		return true, nil
	}
	old := a.oldFenceOf(ctx, parent)
	unfenced := old.err == nil || errors.Is(old.err, engine.ErrSignpost)
	return unfenced && (old.claim == nil || engine.IsLeft(old.claim)), nil
}

// checkConverted reports the scope of a current object if that scope is unconverted.
func (a *auditor) checkConverted(ctx context.Context, f *fenced) error {
	r := f.record
	name := cmp.Or(engine.ParentScope(r.Scope), r.Scope)
	_, ofURL := scopename.Bucket(name)
	if ofURL || a.key.own != "" || a.o.Exclusive == nil || a.unconverted[name] {
		return nil
	}
	if fence, err := a.exclusive(ctx, name); err != nil || fence != nil || a.scope(name).broken {
		return err
	}

	// Without a counter or an old fence, the scope may have its fence under a root that the audit does not know.
	s := a.scope(name)
	id := r.Issuer
	switch old := a.oldFenceOf(ctx, name); {
	case old.err != nil || engine.IsLeft(old.claim):
		return nil //nolint:nilerr // a bad fence has its own finding
	case old.claim != nil:
		id = old.claim.Issuer
	case name != r.Scope:
		id = s.issuer
	case r.State != guard.Deleted && (!s.read || s.issuer != r.Issuer):
		return nil
	}
	a.unconverted.add(name)
	t := a.about(f.version, Unconverted, Warning, "scope %s takes no writes: %s", name, engine.Unconverted(name, id).Detail)
	t.Record = &r
	return a.found(t)
}

// checkOldFence reports the fence of an unconverted scope if it is damaged, unless it has been reported already.
func (a *auditor) checkOldFence(ctx context.Context, scope string) error {
	err := a.oldFenceOf(ctx, scope).err
	r, refused := errors.AsType[*guard.Refusal](err)
	if !refused {
		return err
	}
	kind, ok := fenceFaults[r.Reason]
	switch {
	case errors.Is(err, engine.ErrSignpost): // the fence is under a root that the audit does not know
		return nil
	case !ok && a.o.StartAfter == "" && strings.HasPrefix(r.URL, a.store.URL(a.o.Prefix)):
		return nil
	case !ok:
		return r
	case !a.badFences.add(r.URL):
		return nil
	}
	return a.found(Finding{
		Kind: kind, Severity: Violation, Key: r.Key, URL: r.URL,
		Detail: fmt.Sprintf("the fence of scope %s: %s", scope, r.Detail),
	})
}
