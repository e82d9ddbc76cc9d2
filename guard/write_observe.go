package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// observeWithHead observes the object with a HEAD. If the object has this write's record, it also compares the
// bytes, since the caller may have used the write id for different content. In an exclusive scope, if
// the record belongs to another scope, it checks whether that scope can write the key.
func (w *write) observeWithHead(ctx context.Context) (seen observation, err error) {
	obj, err := w.head(ctx, w.key, HeadOptions{})
	w.lastHeadAt = time.Now()
	switch {
	case errors.Is(err, ErrNotFound):
		return observation{date: obj.Date, object: Object{DeleteMarker: obj.DeleteMarker}}, nil
	case err != nil:
		return seen, fmt.Errorf("observe the object: %w", err)
	case obj.ETag == "":
		return seen, w.refusal(ErrStoreUnsafe, nil, errors.New("HEAD responded without an ETag"))
	}
	seen = w.found(obj)
	repeats := w.mayBeRetry && seen.record == w.res.Record.String()
	switch {
	case repeats && w.spec.comparesBytes:
		var replaced bool
		if seen.differs, replaced, err = w.differs(ctx, obj); replaced {
			return w.observeWithHead(ctx)
		}
	case repeats && w.spec.provenOther != nil:
		seen.differs, err = w.spec.provenOther(ctx, &w.call, obj)
	case w.tok.home != "" && !w.spec.reserved:
		seen.orphan, err = w.g.isOrphan(ctx, w.tok, w.key, obj)
	}
	return seen, err
}

// found returns the observation of an object that a HEAD has found.
func (w *write) found(obj Object) observation {
	w.seenAdopted = obj.Metadata[rules.AdoptedKey]
	return observation{exists: true, etag: obj.ETag, record: obj.Metadata[RecordKey], object: obj, date: obj.Date}
}
