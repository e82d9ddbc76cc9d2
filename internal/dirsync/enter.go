package dirsync

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// Owned reads the fence of the exclusive scope from the root home (see [engine.Token.Home]), and checks
// that the scope may write at url, which names an object or ends in a slash. It is enough that the
// scope owns some of the keys under such a prefix. Call Owned before taking a token to avoid wasting
// one.
//
// Errors are those of [engine.Guard.ExclusiveScope], and [engine.ErrScopeMismatch].
func Owned(ctx context.Context, g *engine.Guard, home, scope, url string) (*engine.ExclusiveScope, error) {
	f, err := g.ExclusiveScope(ctx, home, scope)
	if err != nil || f == nil {
		return nil, err
	}
	if err := owned.Check(scope, f.Owns, url); err != nil {
		return nil, err
	}
	return f, nil
}

// enter claims an exclusive scope and waits for its previous owner, which could otherwise still create
// objects that a listing has missed. It checks the prefix first, so that a wrong prefix does not fence
// out the current owner. It returns the fence as it was before the claim.
func (u *uploader) enter(ctx context.Context) (*engine.ExclusiveScope, error) {
	if err := u.g.CheckStore(ctx, true); err != nil { // first, since the read below must be fresh
		return nil, err
	}
	fence, err := Owned(ctx, u.g, u.tok.Home(), u.tok.Scope(), u.g.Store().URL(u.prefix))
	if err == nil && !owned.Claimed(fence, u.tok) {
		_, err = u.g.Claim(ctx, u.tok, &engine.ClaimOptions{DryRun: u.o.Put.DryRun})
	}
	return fence, err
}
