package engine

import (
	"context"
	"errors"
)

// ClaimOptions configure a Claim.
type ClaimOptions struct {
	// DryRun reports what would happen, without writing.
	DryRun bool
	// WithPermit says that writes follow. If the claim of an exclusive scope has nothing to wait for, it takes their
	// permit in the same swap. The permit delays the next owner unless it is released.
	WithPermit bool
}

// Claim makes tok the owner of its exclusive scope: from then on a guarded write with a lower number is refused as
// [ErrStale], even at keys that the new owner never touched. A claim with a lower number than the owner's is refused,
// with the errors of [Guard.Put]. So is a claim on a store that failed the store test, because the token's writes would
// be refused too. A shared scope has no owner, so the claim of its token is refused with [ErrScopeMismatch].
//
// Claim returns only when no request of a previous
// owner can be applied any more (see Options.Waiting). [Guard.Issue] makes that claim itself. With a token
// from anywhere else, call Claim before reading or listing. A previous owner that is still running hands over in
// about a second. A claim with the current owner's number joins that owner, with the outcome [AlreadyApplied].
func (g *Guard) Claim(ctx context.Context, tok Token, opts *ClaimOptions) (res Result, err error) {
	var o ClaimOptions
	if opts != nil {
		o = *opts
	}
	res = Result{Record: recordOf(tok)}
	if err := checkOwnerToken(tok); err != nil {
		return res, err
	}
	h, err := g.holderOf(tok.Home(), tok.Scope())
	if err != nil {
		return res, err
	}
	res.Key = h.key
	res.URL = h.url
	if !o.DryRun {
		var ended func(Completion)
		ctx, ended = g.Observe(ctx, Operation{Op: OpClaim, Scope: tok.Scope(), URL: res.URL, Token: tok})
		defer func() { ended(Completion{Outcome: res.Outcome, Result: res, Err: err}) }()
	}
	var claimed bool
	if claimed, res.Waiting, err = g.enterScope(ctx, tok, "", enterOptions{dryRun: o.DryRun, withPermit: o.WithPermit}); err != nil {
		g.nameOwner(ctx, tok, err)
		return res, err
	}
	res.Outcome = AlreadyApplied
	if claimed {
		res.Outcome = Claimed
	}
	return res, nil
}

// checkOwnerToken refuses a token that can't own its scope.
func checkOwnerToken(tok Token) error {
	switch {
	case tok.IsZero():
		return &Refusal{Reason: ErrMissingToken, URL: "this claim", Cures: []Cure{{Kind: CureTakeToken}}}
	case OfWorkers(tok):
		return RefuseOwner("scope " + tok.Scope())
	}
	return nil
}

// Claimed returns the scope fence's record, or nil if the scope was never claimed. It always reads
// from the store.
func (g *Guard) Claimed(ctx context.Context, scope string) (*Record, error) {
	if err := CheckScope(scope); err != nil {
		return nil, err
	}
	return g.latestScopeFence(ctx, scope)
}

// latestScopeFence reads the claim in the fence that a scope has under the Guard's root, if any.
func (g *Guard) latestScopeFence(ctx context.Context, scope string) (*Record, error) {
	if g.knownFence(scope) == nil {
		claim, err := g.readUnconverted(ctx, scope)
		if !errors.Is(err, errExclusive) {
			return claim, err
		}
	}
	f, err := g.readExclusive(ctx, g.Home(), scope)
	if err != nil {
		return nil, err
	}
	return f.Claim(), nil
}
