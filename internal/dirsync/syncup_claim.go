package dirsync

import (
	"context"
	"fmt"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
)

// ErrSharedScope means that [SyncUp] was given a token of a shared scope. Use [Upload], which writes every file, or an
// exclusive scope. The error also matches [engine.ErrInvalid].
var ErrSharedScope = fmt.Errorf("%w: an uploading sync needs an exclusive scope, because in a shared one an older token could overwrite "+
	"the files that it finds unchanged", engine.ErrInvalid)

// enterScope claims the scope unless the caller has, and sets s.fence. After the caller's claim, the fence is read only
// when an object needs it.
func (s *syncUp) enterScope(ctx context.Context) error {
	if s.o.Claimed {
		s.fence = sync.OnceValues(func() (*engine.ExclusiveScope, error) {
			return Owned(ctx, s.g, s.tok.Home(), s.tok.Scope(), s.g.Store().URL(s.prefix))
		})
		return nil
	}
	f, err := s.enter(ctx)
	s.fence = func() (*engine.ExclusiveScope, error) { return f, nil }
	return err
}

// checkClaim reads the scope's fence, and returns an error unless the token holds the current claim. An unchanged
// object keeps its old number, so only the fence protects it from the tokens between that number and this one.
func (s *syncUp) checkClaim(ctx context.Context) error {
	_, err := s.g.ExclusiveScope(ctx, s.tok.Home(), s.tok.Scope())
	if err == nil {
		_, err = s.g.Claim(ctx, s.tok, &engine.ClaimOptions{DryRun: true})
	}
	return err
}
