package engine

import (
	"context"
	"fmt"
)

// ErrOtherETag is the [ErrPreconditionFailed] of a write's IfETag, as opposed to that of a copy's source.
var ErrOtherETag = fmt.Errorf("%w", ErrPreconditionFailed)

// An ifETagSender replaces only the object with a given ETag.
type ifETagSender struct {
	sender
	etag     string
	observed bool
}

func (s *ifETagSender) dryRun(ctx context.Context, w *write, v verdict, seen observation) error {
	if !sameETag(s.etag, seen.etag) {
		return s.mismatch()
	}
	return s.sender.dryRun(ctx, w, v, seen)
}

func (s *ifETagSender) prepare(ctx context.Context, w *write, v verdict, seen observation, recheck func(context.Context) error) (prepared, error) {
	switch {
	case sameETag(s.etag, seen.etag):
		return s.sender.prepare(ctx, w, v, seen, recheck)
	case !s.observed && seen.date.IsZero(): // an assumption, which has no date, may be wrong
		s.observed = true
		return observeAgain, nil
	}
	return ready, s.mismatch()
}

func (s *ifETagSender) mismatch() error {
	return noRetry(fmt.Errorf("%w: the object is not the one with ETag %s any more", ErrOtherETag, s.etag))
}
