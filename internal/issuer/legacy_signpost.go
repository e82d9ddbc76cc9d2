package issuer

// This file deals with the fences that a converted scope may have under other roots than its own.

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// hasOwnFence reports whether the old writers in the place's bucket may read another fence than the one under home. Writers
// without a root read the fence at the top level of each bucket.
func (p place) hasOwnFence(home string) bool {
	_, root, _ := s3text.ParseURL(home)
	return root == "" && home != p.g.Store().URL("")
}

// yieldRoot follows an attempt to place a scope under g's root, which has failed with cause. If the counter has recorded another
// root meanwhile, it withdraws the attempt's fence, and returns the refusal of g's root. Otherwise it returns cause.
func yieldRoot(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, c engine.Counted, owns []string, cause error) error {
	home, err := iss.Home(ctx, c.Scope)
	if err != nil || home == "" || home == g.Home() {
		return cause
	}
	return errors.Join(otherRoot(g, c.Scope, home), g.RetireRivals(ctx, c, home, owns))
}
