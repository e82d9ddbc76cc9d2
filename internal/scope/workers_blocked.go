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

// BlockedUntil is [engine.BlockedUntil] for the key that info describes, which may have no object. It returns zero if
// the key is not known to be in a scope for workers, or if its item can't be read.
func BlockedUntil(ctx context.Context, at site.Site, info engine.Info) time.Time {
	ctx, cancel := context.WithTimeout(ctx, blockedTimeout)
	defer cancel()
	var name string
	if info.Record != nil {
		name = info.Record.Scope
	} else {
		name = workersOver(ctx, at, info)
	}
	if bucket, _ := Bucket(name); bucket != bucketOf(info.URL) { // that includes a copy from another bucket
		return time.Time{}
	}
	until, err := blockedUntil(ctx, at.For(name), name, info)
	if err != nil {
		at.Options.Logger.DebugContext(ctx, "the key's item could not be read", "url", info.URL, "error", err)
	}
	return until
}

// workersOver returns the name of the scope for workers that owns a key, or "". Such a scope is named after a prefix of
// the key, so that normally takes one request for each prefix.
func workersOver(ctx context.Context, at site.Site, info engine.Info) string {
	top := strings.TrimSuffix(info.URL, info.Key)
	g, err := at.For(scopename.Of(top)).ReadingGuard(ctx, bucketOf(top))
	if err != nil {
		return ""
	}
	names := make([]string, len(info.URL))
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
			if f != nil && f.Workers && active(f) {
				names[i] = f.Scope
			}
			return err
		})
	}
	_ = reads.Wait() // a prefix whose fence can't be read counts as having no scope
	return cmp.Or(names...)
}

// blockedUntil reads the item of a key in the scope with this name. at is that scope's site.
func blockedUntil(ctx context.Context, at site.Site, name string, info engine.Info) (time.Time, error) {
	g, err := at.ReadingGuard(ctx, bucketOf(info.URL))
	if err != nil {
		return time.Time{}, err
	}
	f, err := g.ExclusiveScope(ctx, "", name)
	if err != nil || f == nil || !f.Workers || !active(f) || !f.Covers(info.URL) {
		return time.Time{}, err
	}
	shared, err := JoinWorkers(ctx, at, g, f)
	if err != nil {
		return time.Time{}, err
	}
	return shared.BlockedUntil(ctx, info.Key, info.Date)
}
