package owner

import (
	"context"
	"errors"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// findLost switches s to the newest generation of its URL, if that generation has lost its fence. A program that
// shows or repairs a scope needs that generation. A writer learns of the loss when it tries to create the scope.
func (s *Scope) findLost(ctx context.Context) error {
	g := s.seen.guard
	usable := s.seen.fence != nil && !engine.IsLeft(s.seen.fence.Claim())
	if usable || g == nil {
		return nil
	}
	found, err := scope.Find(ctx, g, s.URL)
	if err == nil {
		found.Site = &s.prefix.configured
		err = found.FindLost(ctx, g)
	}
	if err == nil {
		s.become(ctx, found, g)
		found.WarnOfLostSuccessor(ctx, s.prefix.configured)
	}
	if errors.Is(err, engine.ErrDenied) { // an operator may lack read access to the data
		return nil
	}
	return err
}

// prepare creates the scope of a URL at its first use, and tests its store again if the profile is gone.
func (o *Owner) prepare(ctx context.Context) error {
	s := o.scope
	if s.prefix.prepared {
		return nil
	}
	if s.prefix.unsettled {
		first := s.prefix.missing
		if err := o.use(ctx); err != nil {
			return err
		}
		if first {
			return o.afterFirstUse(ctx)
		}
	}
	if s.URL == "" || o.Guard == nil || o.opts.Claim.DryRun {
		return nil
	}
	// The Guard caches the result for its first write, which reports any other error.
	err := o.Guard.CheckStore(ctx, true)
	if !errors.Is(err, engine.ErrUnproven) || errors.Is(err, engine.ErrOtherEndpoint) {
		return nil
	}
	if err := s.testStore(ctx); !errors.Is(err, errProven) {
		return err
	}
	s.readCounter(ctx) // the last read was before the store test
	return nil
}

// afterFirstUse warns about the bucket's settings, and concurrently reads what the first token needs.
func (o *Owner) afterFirstUse(ctx context.Context) error {
	s := o.scope
	var reading sync.WaitGroup
	defer reading.Wait()
	if !s.Numbered() { // a numbered scope is refused instead
		reading.Go(func() { s.Site.WarnOfExpiry(ctx, s.Site.Home) })
	}
	reading.Go(func() { s.Site.WarnOfReplication(ctx, s.prefix.bucket) })
	if s.Numbered() || o.opts.Claim.DryRun {
		return nil
	}
	reading.Go(func() { s.readCounter(ctx) })
	_, err := s.Fence(ctx, o.Guard)
	return err
}

// readCounter prefetches an S3 counter, which saves a read when the token is taken. Errors are reported then.
func (s *Scope) readCounter(ctx context.Context) {
	if !s.Numbered() {
		s.Site.PrefetchCounter(ctx, s.Name)
	}
}
