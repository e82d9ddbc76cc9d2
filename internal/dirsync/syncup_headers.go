package dirsync

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
)

// comparedHeaders returns the headers that a mirror compares, if its options set them.
func comparedHeaders(h engine.Headers) [5]string {
	return [...]string{h.CacheControl, h.ContentDisposition, h.ContentEncoding, h.ContentLanguage, h.ContentType}
}

// hasHeaders reports whether an object has each of the compared headers that the options set. Listings have no
// headers, so it sends a HEAD unless info is the result of one.
func (s *syncUp) hasHeaders(ctx context.Context, info engine.Info) (has bool, err error) {
	for i, given := range comparedHeaders(s.o.Put.Headers) {
		if given == "" {
			continue
		}
		if info.Requests == 0 {
			info, err = s.g.Stat(ctx, info.Key)
		}
		if errors.Is(err, engine.ErrNotFound) || engine.ReasonOf(err) == engine.ErrCorruptRecord {
			return false, nil // the write reports it
		}
		if err != nil || comparedHeaders(info.Headers)[i] != given {
			return false, err
		}
	}
	return true, nil
}
