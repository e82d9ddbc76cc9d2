package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// A ScopeState is a snapshot of the fence of a scope of any kind.
type ScopeState struct {
	// URL is the location of the fence, whether it exists or not.
	URL string
	// Issuer is zero if there is no fence.
	Issuer IssuerID
	// Claim is as from [Guard.Claimed].
	Claim *Record
	// Exclusive is nil unless the scope is exclusive.
	Exclusive *ExclusiveScope
	// Waiting is the wait for the requests of previous owners, or nil if those can no longer be applied.
	Waiting *Waiting
}

// ScopeState reads the fence of scope: under home if the scope is known to be exclusive, or with
// an empty home under the Guard's root. Errors are those of [Guard.ExclusiveScope] and
// [Guard.Claimed].
func (g *Guard) ScopeState(ctx context.Context, home, scope string) (s ScopeState, err error) {
	if err := CheckScope(scope); err != nil {
		return s, err
	}
	h, err := g.holderOf(cmp.Or(home, g.Home()), scope)
	if err != nil {
		return s, err
	}
	s.URL = h.url
	if home == "" {
		if s.Claim, err = g.readScopeFence(ctx, &call{g: h.at}, scope); s.Claim != nil {
			s.Issuer = s.Claim.Issuer
		}
		if IsLeft(s.Claim) {
			s.Waiting, err = h.sharedWait(ctx)
		}
		if !errors.Is(err, errExclusive) {
			return s, err
		}
	}
	f, err := h.read(ctx)
	if err != nil {
		return s, err
	}
	s.Issuer = f.Issuer
	s.Claim = f.Claim()
	s.Exclusive = f.clone()
	s.Waiting = h.quietWait(f)
	return s, nil
}

// sharedWait returns the wait for the writers of a shared scope that was left, nil if it is over. They
// may have relied on a read of the fence from just before it was written.
func (h *holder) sharedWait(ctx context.Context) (*Waiting, error) {
	obj, err := (&call{g: h.at}).head(ctx, h.key, HeadOptions{})
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the fence of scope %s: %w", h.scope, err)
	case obj.Date.IsZero() || obj.LastModified.IsZero():
		return nil, h.undated()
	}
	quiet := obj.LastModified.Truncate(time.Second).Add(DefaultFenceMaxAge + h.bounds.RequestLifetime())
	return h.quietWait(&ExclusiveScope{Date: obj.Date, Quiet: quiet, WaitsFor: "its writers"}), nil
}

// CheckStore returns the refusal ([ErrStoreUnsafe]) that every write of a shared or an exclusive scope
// would get, because Options.Profile does not show that the store is safe. It writes nothing.
func (g *Guard) CheckStore(ctx context.Context, exclusive bool) error {
	if exclusive {
		return g.requireExclusiveProven(ctx)
	}
	return g.requireProven(ctx, &call{g: g})
}
