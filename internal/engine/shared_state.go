package engine

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A sharedWrite is the [protocol] of a shared scope, and of s3fence's own objects. Each key is
// protected separately: its record is the high-water mark, and its ETag must not recur while an older
// writer's request could still match it.
type sharedWrite struct {
	*write
	// unansweredETag is the ETag that can still be replaced by a request that had no time limit and
	// whose outcome is unknown.
	unansweredETag string
	// sentLimit: the last committing request had a time limit. limitRefused: one was not allowed.
	sentLimit, limitRefused bool
	// firstSeen is the first observation of the object in its current state.
	firstSeen firstSeen
	// stamped: the body of the last committing request contains the write's stamp.
	stamped bool
}

// bounds returns the time bounds, or nil if the store's requests can't or need not be time-limited.
func (w *sharedWrite) bounds() *rules.TimeBounds {
	p := w.g.profile.known.Load()
	if w.spec.reserved || p == nil || !p.TimeLimited || w.g.etagFacts().allUnique {
		return nil
	}
	return &w.g.bounds
}

// unprovenBounds returns the bounds for a store whose support for time limits is unknown. It may
// enforce them, and they do no harm if it ignores them.
func (w *sharedWrite) unprovenBounds() *rules.TimeBounds {
	p := w.g.profile.known.Load()
	tested := p != nil && p.limitsTested()
	if w.spec.reserved || tested || w.g.etagFacts().allUnique {
		return nil
	}
	return &w.g.bounds
}

// acceptsRepeatableETag reports whether the ETag may recur. If the store rejects expired requests,
// that would endanger other writes, which rely on the rule. The only exception is a folder marker.
func (w *sharedWrite) acceptsRepeatableETag() bool {
	harmless := IsFolderMarker(w.key, w.body.Size()) || w.bounds() == nil
	return w.opts.AcceptRepeatableETag && harmless
}

func (w *sharedWrite) remember(ctx context.Context, r Remembered) {
	if err := w.g.options.Memory.Remember(w.key, r); err != nil {
		w.g.log.WarnContext(ctx, "the write could not be remembered", "url", w.res.URL, "error", err)
	}
}

// forgetETag forgets the ETag. The number stays known.
func (w *sharedWrite) forgetETag(ctx context.Context) {
	if r := w.g.recall(ctx, w.key); r.ETag != "" {
		r.ETag = ""
		w.remember(ctx, r)
	}
}
