package s3fence

import (
	"context"
	"os"

	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

// ownersKey is the context key for the Owners from whose contexts a context is derived.
type ownersKey struct{}

// ownersOf returns the Owners from which ctx is derived, except those that have been closed.
func ownersOf(ctx context.Context) (open []*Owner) {
	all, _ := ctx.Value(ownersKey{}).([]*Owner)
	for _, o := range all {
		if !o.closed.Load() {
			open = append(open, o)
		}
	}
	return open
}

// within returns a context that marks calls of [Own] as nested inside this owner.
func (o *Owner) within(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownersKey{}, append(ownersOf(ctx), o))
}

// surrounding returns the owners inside which a call of [Own] is nested: the Owners of ctx, and the s3fence
// run commands that started the program. at is the call's own site.
func surrounding(ctx context.Context, at site.Site) (outer []*owner.Outer) {
	for _, o := range ownersOf(ctx) {
		// Use a new site, so that the outer owner does not accumulate a Guard for each nested call.
		outer = append(outer, &owner.Outer{Token: o.held.Token, Site: site.New(*o.site)})
	}
	for _, run := range owner.ParseRuns(os.Getenv(owner.RunsVariable)).All() {
		outer = append(outer, owner.ForeignRun(run.Token, os.Getenv("S3FENCE_ROOT"), at))
	}
	return outer
}
