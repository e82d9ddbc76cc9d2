package guard

import (
	"context"
	"fmt"
)

// over is a sender that replaces only the object with a given ETag.
type over struct {
	sender
	etag   string
	looked bool
}

func (s *over) rehearse(ctx context.Context, w *write, v verdict, seen sighting) error {
	if !sameETag(s.etag, seen.etag) {
		return s.another()
	}
	return s.sender.rehearse(ctx, w, v, seen)
}

func (s *over) prepare(ctx context.Context, w *write, v verdict, seen sighting, glance func(context.Context) error) (prepared, error) {
	switch {
	case sameETag(s.etag, seen.etag):
		return s.sender.prepare(ctx, w, v, seen, glance)
	case !s.looked: // what is remembered may be out of date
		s.looked = true
		return lookAgain, nil
	}
	return ready, s.another()
}

func (s *over) another() error {
	return &gaveUp{1, fmt.Errorf("%w: the object is not the one with ETag %s any more", ErrPreconditionFailed, s.etag)}
}
