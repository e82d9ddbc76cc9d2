package engine

import (
	"context"
	"time"
)

// recall returns the key's remembered entry, or the zero value if the memory fails.
func (g *Guard) recall(ctx context.Context, key string) Remembered {
	r, err := g.options.Memory.Recall(key)
	if err != nil {
		g.log.WarnContext(ctx, "the last write can't be recalled; checking the object instead", "url", g.store.URL(key), "error", err)
		return Remembered{}
	}
	if isMultipart(r.ETag) {
		r.ETag = "" // a state file may hold the ETag of an upload with fixed part sizes
	}
	if g.sawMD5.Load() {
		r.ETag = "" // one supposedly unique ETag was not, so this one may not be either
	}
	return r
}

// takeReading observes key for a later write. A GET can't serve for that, since a cache may return an
// old record under a new date. After an error the result is nil, and the write sends its own HEAD.
func (g *Guard) takeReading(ctx context.Context, key string) *reading {
	before := g.recall(ctx, key) // recall first: a memory newer than the observation proves nothing
	obj, err := g.store.Head(ctx, key, HeadOptions{})
	if err != nil || obj.ETag == "" {
		return nil
	}
	return &reading{by: g, key: key, object: obj, before: before, at: time.Now()}
}
