package guard

import (
	"context"
	"errors"
	"fmt"
)

// observe looks at the object.
func (w *write) observe(ctx context.Context) (sighting, error) {
	before := w.recall(ctx) // recall first: a memory newer than the observation proves nothing
	obj, err := w.head(ctx, w.key, HeadOptions{})
	if errors.Is(err, ErrNotFound) {
		seen := sighting{date: obj.Date}
		w.looked = look{}
		switch {
		case obj.DeleteMarker && !w.exclusive():
			seen.lost, seen.object, err = w.underMarker(ctx)
		case before.known() && w.res.Record.sameCounter(before.Record) && w.res.Record.Fence().Compare(before.Record.Fence()) <= 0:
			// The bucket forgot this number; we did not.
			seen.lost, err = &before.Record, nil
		default:
			err = nil
		}
		return seen, err
	}
	if err != nil {
		return sighting{}, fmt.Errorf("observe the object: %w", err)
	}
	seen := sighting{
		exists: true, etag: obj.ETag, record: obj.Metadata[RecordKey], object: obj,
		date: obj.Date, recent: obj.Metadata[RecentKey], uniqueETag: w.uniqueETag(obj, before),
	}
	if l := (look{obj.ETag, obj.VersionID, seen.record, obj.Date}); w.looked.date.IsZero() || !w.looked.same(l) {
		w.looked = l
	}
	seen.first = w.looked.date
	if w.terms() != nil && seen.record != "" && isMultipart(obj.ETag) {
		if seen.uploaded = w.g.uploads.ledger(w.key, w.looked); seen.uploaded == nil {
			w.g.uploads.learn(w.key, w.looked, seen.ledger(false))
		}
	}
	if seen.etag == "" {
		return seen, w.refusal(ErrStoreUnsafe, nil, errors.New("HEAD answered without an ETag"))
	}
	switch {
	case w.kind.claimant != nil && IsExclusiveFence(obj.Metadata):
		return seen, sharedToken(w.tok.scope, w.key, w.res.URL)
	case w.exclusive(): // the fence is the high-water mark
	case w.kind.wants.takesUnfenced() && !w.kind.wants.recover && seen.record == "" && obj.VersionID != "":
		if seen.lost, _, err = w.highestVersion(ctx); err != nil {
			return seen, err
		}
	case before.known() || w.kind.wants.recover:
		if seen.lost, err = w.setBack(ctx, seen, before.Record); err != nil {
			return seen, err
		}
	}
	if w.compares && seen.record == w.res.Record.String() {
		var moved bool
		if seen.differs, moved, err = w.differs(ctx, obj); moved {
			return w.observe(ctx)
		}
	}
	return seen, err
}

// uniqueETag reports whether no other write gets the object's ETag: the store gives every write
// its own, or the remembered write saw that it got one.
func (w *write) uniqueETag(obj Object, last Remembered) bool {
	e := w.g.etags()
	written := last.ETag != "" && sameETag(last.ETag, obj.ETag) && last.Record.String() == obj.Metadata[RecordKey]
	return e.all || written || w.limitRefused && e.looksUnique(obj)
}

// dropLimit reports whether a write that failed with cause should go on without a limit. Where a
// policy or the client allows no limits, no guard replaces objects with ETags that can come back,
// so an ETag that looks unique needs none.
func (w *write) dropLimit(before sighting, cause error) bool {
	refused := errors.Is(cause, ErrDenied) || errors.Is(cause, ErrUnsupported)
	if !refused || !w.sentLimit || !w.g.etags().looksUnique(before.object) {
		return false
	}
	w.sentLimit, w.limitRefused = false, true
	return true
}

// differs reports whether obj, which carries our exact record, is known to hold different
// bytes. Lacking permission to check does not count as a difference. moved reports whether the
// object was replaced since it was observed, in which case its bytes say nothing about the
// earlier write.
func (w *write) differs(ctx context.Context, obj Object) (differs, moved bool, err error) {
	if obj.Size >= 0 && obj.Size != w.body.Size() { // a store may not say
		return true, false, nil
	}
	now, err := w.head(ctx, w.key, HeadOptions{Checksum: true})
	switch {
	case errors.Is(err, ErrNotFound):
		return false, true, nil
	case settled(err):
		// Denied, most likely: reading the checksum of an encrypted object
		// takes a permission that a writer need not have.
		return false, false, nil
	case err != nil:
		return false, false, fmt.Errorf("compare the bytes: %w", err)
	case now.ETag != obj.ETag || now.Metadata[RecordKey] != obj.Metadata[RecordKey]:
		return false, true, nil
	}
	same, known, err := now.Checksum.matches(ctx, w.body)
	if known || err != nil {
		return !same, false, err
	}
	// There is no stored checksum, but an ETag that is the MD5 of the bytes can serve as one.
	if !w.g.etags().isDigest(now.ETag, now.SSE) {
		return false, false, nil
	}
	if _, err := w.g.bucketSettings(ctx, &w.call); err != nil || !w.g.etags().isDigest(now.ETag, now.SSE) {
		return false, false, err
	}
	return !isMD5(ctx, now.ETag, w.body), false, ctx.Err()
}

// recall returns the key's remembered entry, or the zero value if the memory fails.
func (w *write) recall(ctx context.Context) Remembered {
	if w.exclusive() { // a key may lose its number there
		return Remembered{}
	}
	r, err := w.g.memory.Recall(w.key)
	if err != nil {
		w.g.log.WarnContext(ctx, "the last write can't be recalled; checking the object instead", "url", w.res.URL, "error", err)
		return Remembered{}
	}
	if isMultipart(r.ETag) {
		r.ETag = "" // a state file may hold that of an upload without salt
	}
	return r
}

func (w *write) remember(ctx context.Context, r Remembered) {
	if w.exclusive() {
		return
	}
	if err := w.g.memory.Remember(w.key, r); err != nil {
		w.g.log.WarnContext(ctx, "the write could not be remembered", "url", w.res.URL, "error", err)
	}
}

// forgetETag forgets the ETag. The number stays known.
func (w *write) forgetETag(ctx context.Context) {
	if r := w.recall(ctx); r.ETag != "" {
		r.ETag = ""
		w.remember(ctx, r)
	}
}
