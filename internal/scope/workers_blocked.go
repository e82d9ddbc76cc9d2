package scope

import (
	"cmp"
	"context"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// blockedTimeout limits how long the search for a blocked key can delay a command.
const blockedTimeout = 2 * time.Second

// BlockedUntil is [engine.SharedScope.BlockedUntil] for the key that info describes, which may have no object. It returns
// zero if the key is not known to be in a shared scope, or if its item can't be read.
func BlockedUntil(ctx context.Context, at site.Site, info engine.Info) time.Time {
	ctx, cancel := context.WithTimeout(ctx, blockedTimeout)
	defer cancel()
	f := fenceOver(ctx, at, info)
	if f == nil || !f.Workers {
		return time.Time{}
	}
	until, err := blockedUntil(ctx, at, f, info)
	if err != nil {
		at.Options.Logger.DebugContext(ctx, "the key's item could not be read", "url", info.URL, "error", err)
	}
	return until
}

// fenceOver returns the fence of the scope that owns a key, or nil. A fence that can't be read counts as absent. The
// searches that need no permission to list come first.
func fenceOver(ctx context.Context, at site.Site, info engine.Info) *engine.ExclusiveScope {
	bucket := bucketOf(info.URL)
	owns := func(f *engine.ExclusiveScope) bool { return f != nil && active(f) && f.Covers(info.URL) }
	if r := info.Record; r != nil {
		if g, err := at.For(r.Scope).ReadingGuard(ctx, bucket); err == nil {
			if f, _ := g.ExclusiveScope(ctx, "", r.Scope); owns(f) {
				return f
			}
		}
	}
	if f := urlScopeOver(ctx, at, info); f != nil {
		return f
	}
	g, err := at.At("").ReadingGuard(ctx, bucket)
	if err != nil {
		return nil
	}
	parent, _, _ := strings.CutLast(info.URL, "/")
	for f, err := range g.Overlapping(ctx, parent+"/") {
		if err != nil {
			break
		}
		if owns(f) {
			return f
		}
		if _, ofURL := Bucket(f.Scope); ofURL { // the named scopes come first
			break
		}
	}
	return nil
}

// urlScopeOver returns the fence of the URL scope that owns a key, or nil. Such a scope is named after a prefix of
// the key, so that normally takes one request for each prefix.
func urlScopeOver(ctx context.Context, at site.Site, info engine.Info) *engine.ExclusiveScope {
	top := strings.TrimSuffix(info.URL, info.Key)
	g, err := at.For(scopename.Of(top)).ReadingGuard(ctx, bucketOf(top))
	if err != nil {
		return nil
	}
	fences := make([]*engine.ExclusiveScope, len(info.URL))
	var reads errgroup.Group
	reads.SetLimit(16)
	for i := len(top) - 1; i < len(info.URL); i++ {
		if info.URL[i] != '/' {
			continue
		}
		reads.Go(func() error {
			prefix := info.URL[:i+1]
			f, err := g.ExclusiveScope(ctx, "", scopename.Of(prefix))
			if f != nil && engine.IsLeft(f.Claim()) {
				var later Scope
				later, err = Find(ctx, g, prefix)
				f = later.Fence
			}
			if f != nil && active(f) {
				fences[i] = f
			}
			return err
		})
	}
	_ = reads.Wait() // a prefix whose fence can't be read counts as having no scope
	return cmp.Or(fences...)
}

// blockedUntil reads the item of a key in the shared scope with the fence f. It does not check the store, which would write.
func blockedUntil(ctx context.Context, at site.Site, f *engine.ExclusiveScope, info engine.Info) (time.Time, error) {
	at = at.For(f.Scope).At(f.Home())
	at.Root = ""
	at, err := joinedSite(ctx, at, f)
	if err != nil {
		return time.Time{}, err
	}
	counter, err := at.Issuer(ctx)
	if err != nil {
		return time.Time{}, err
	}
	g, err := at.ReadingGuard(ctx, bucketOf(info.URL))
	if err != nil {
		return time.Time{}, err
	}
	shared, err := g.JoinWorkers(counter, f)
	if err != nil {
		return time.Time{}, err
	}
	return shared.BlockedUntil(ctx, info.Key, info.Date)
}
