package engine

import (
	"cmp"
	"context"
	"errors"
)

// A ScopeState is a snapshot of the fence of a scope of any kind.
type ScopeState struct {
	// URL is the location of the fence, whether it exists or not.
	URL string
	// Issuer is zero if there is no fence.
	Issuer IssuerID
	// Claim is as from [Guard.Claimed].
	Claim *Record
	// Exclusive is the fence. It is nil if the scope has none, or is unconverted: see legacy_fence.go.
	Exclusive *ExclusiveScope
	// Waiting is the wait for the requests of previous owners, or nil if those can no longer be applied.
	Waiting *Waiting
}

// ScopeState reads the fence of scope: under home if the scope is known to have one there, or with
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
		if s.Claim, err = g.readUnconverted(ctx, scope); s.Claim != nil {
			s.Issuer = s.Claim.Issuer
		}
		if IsLeft(s.Claim) {
			s.Waiting, err = h.unconvertedWait(ctx)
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

// CheckStore returns the refusal ([ErrStoreUnsafe]) of a store that Options.Profile does not show to honour write
// conditions. With forScope, the store must also reject expired requests, as every guarded write needs. It writes nothing.
func (g *Guard) CheckStore(ctx context.Context, forScope bool) error {
	if forScope {
		return g.requireExclusiveProven(ctx)
	}
	return g.requireProven(ctx, &call{g: g})
}
