package engine

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/base/bounded"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// The scope name of a very deep URL omits the last path segments, so an overlap check must read the fence to
// tell a sibling from a nested scope. But such a scope can own only the URL whose hash is in its name. That
// holds in every store and never changes, so one read serves all Guards of the process.
var deepSiblings = new(siblingCache)

const (
	// maxSiblings bounds the cache, at about 20 MB for keys of the maximum length.
	maxSiblings = 1 << 14
	// manySiblings is how many siblings one overlap check must read to cause a warning.
	manySiblings = 200
)

// A siblingCache maps the names of URL scopes to their URLs. Evicting an entry only costs another read.
type siblingCache struct {
	mu     sync.Mutex
	urls   bounded.Map[string, string]
	warned atomic.Bool
}

// add caches a scope if it is named after the only prefix that it owns, and reports whether it is.
func (c *siblingCache) add(scope string, owns []string) bool {
	if len(owns) != 1 || scope != scopename.Of(owns[0]) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.urls.Put(scope, owns[0], maxSiblings)
	return true
}

// unrelated reports whether scope is known to overlap none of urls.
func (c *siblingCache) unrelated(scope string, urls []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	theirs, known := c.urls.Get(scope)
	return known && !slices.ContainsFunc(urls, func(ours string) bool { return scopename.Overlap(ours, theirs) })
}

// warn logs, at most once, that the overlap check for url is expensive.
func (c *siblingCache) warn(ctx context.Context, log *slog.Logger, url string) {
	if !c.warned.Swap(true) {
		log.WarnContext(ctx, "this key is too deep for its scope's name, so its first use must read the fences of hundreds of sibling scopes; "+
			"use keys with at most eight path segments, or one scope for the parent prefix",
			"url", url)
	}
}
