package audit

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// isExclusiveFence reports whether r is the record of an exclusive scope's fence. Its number
// only shuts out older releases. A table has no other metadata to tell by.
func (k *keyState) isExclusiveFence(r guard.Record) bool {
	return r.Number == math.MaxInt64 && strings.HasPrefix(k.own, "scopes/")
}

// exclusive returns the fence of a scope, nil if the scope is shared. A fence that is missing or
// damaged is reported once, and nil too.
func (a *auditor) exclusive(ctx context.Context, name string) (*guard.ExclusiveScope, error) {
	s := a.scope(name)
	if s.asked || a.o.Exclusive == nil {
		return s.exclusive, nil
	}
	f, err := a.o.Exclusive(ctx, name)
	s.asked, s.exclusive = true, f
	if r, ok := errors.AsType[*guard.Refusal](err); ok {
		if kind, ok := fenceFaults[r.Reason]; ok {
			s.broken = true
			key := a.key // the finding is not about it
			defer func() { a.key = key }()
			a.key = nil
			return nil, a.found(Finding{Kind: kind, Severity: Violation, Key: r.Key, URL: r.URL, Detail: r.Detail + "; token reconcile rebuilds it"})
		}
	}
	return f, err
}

// inExclusive reports whether the current key is owned by an exclusive scope of this name. A
// scope whose fence is broken may own any key.
func (a *auditor) inExclusive(ctx context.Context, name string) (bool, error) {
	f, err := a.exclusive(ctx, name)
	return a.key.own == "" && (f != nil && f.Covers(a.key.url) || a.scope(name).broken), err
}

// ownerOf returns the exclusive scope that owns the current key, "" if none is known to.
func (a *auditor) ownerOf(ctx context.Context) (string, error) {
	if a.o.ExclusiveScopes == nil || a.key.own != "" {
		return "", nil
	}
	if !a.listedOwners {
		var err error
		a.listedOwners = true
		// Without them the finding is only more severe.
		if a.owners, err = a.o.ExclusiveScopes(ctx); ctx.Err() != nil {
			return "", ctx.Err()
		} else if err != nil {
			a.o.Logger.DebugContext(ctx, "the exclusive scopes can't be listed", "error", err)
		}
	}
	for _, f := range a.owners {
		if f.Covers(a.key.url) {
			return f.Scope, nil
		}
	}
	return "", nil
}
