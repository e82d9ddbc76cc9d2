package scope

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// The command uses these lookups to choose a hint, so they treat anything that they can't read as absent.

// OwnerOf returns a scope that is known to own a prefix or a part of it, or nil.
func OwnerOf(ctx context.Context, at site.Site, folder string) *engine.ExclusiveScope {
	g, err := at.ReadingGuard(ctx, bucketOf(folder))
	if err != nil {
		return nil
	}
	for f, err := range g.Overlapping(ctx, folder) {
		if err == nil && !engine.IsLeft(f.Claim()) {
			return f
		}
	}
	return nil
}

// WasLeft reports whether a scope that is named after this prefix has been left.
func WasLeft(ctx context.Context, at site.Site, folder string) bool {
	g, err := at.ReadingGuard(ctx, bucketOf(folder))
	if err != nil {
		return false
	}
	for f, err := range g.Overlapping(ctx, folder) {
		if err == nil && engine.IsLeft(f.Claim()) && ShownName(f) == folder {
			return true
		}
	}
	return false
}

// StateOf returns what the fence of a named scope shows. Without a root or a home, it looks at the top level of
// the bucket near. known is false if there is no place to look, or if the fence can't be read.
func StateOf(ctx context.Context, at site.Site, near, name string) (state engine.ScopeState, known bool) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	g, _ := at.RootGuard(ctx, near)
	if g == nil {
		return state, false
	}
	state, err := g.ScopeState(ctx, "", name)
	return state, err == nil
}
