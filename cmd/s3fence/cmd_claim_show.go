package main

import (
	"context"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// fillInOwner puts the owner's number into info if the object is an exclusive scope's fence. The number
// in the fence's own record only serves to fence out older releases. fillInOwner returns the fence, or
// nil for any other object.
func fillInOwner(ctx context.Context, g *engine.Guard, info *engine.Info) (*engine.ExclusiveScope, error) {
	r := info.Record
	if r == nil || !engine.IsExclusiveFence(info.Metadata) {
		return nil, nil
	}
	root, ok := strings.CutSuffix(info.Key, engine.ScopeFenceKey("", r.Scope))
	if !ok { // a copy of a fence
		return nil, nil
	}
	f, err := engine.New(g.Store(), nil).ExclusiveScope(ctx, g.Store().URL(root), r.Scope) // whatever --root says
	if err != nil {
		return nil, err
	}
	owner := *r
	owner.Number = f.Number
	info.Record = &owner
	return f, nil
}
