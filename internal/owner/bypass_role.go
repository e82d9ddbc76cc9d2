package owner

import (
	"context"
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// CheckListable refuses a role that may not list one of these places of the scope, because no [BypassCheck]
// could find anything there. Without places, it tries all of the scope's prefixes. Call it before [Scope.Plan], so that
// such a job displaces no owner. off is the setting with which the caller's user turns the check off.
//
// It ignores every error except a denial: the later steps report those, or wait for an outage to end.
func (s *Scope) CheckListable(ctx context.Context, off string, places ...Place) error {
	if !s.Exclusive() {
		return nil
	}
	if places == nil {
		places = s.peekPlaces(ctx)
	}
	for _, p := range places {
		if err := s.listingError(ctx, p); sdkerr.IsDenial(err) {
			return fmt.Errorf("the role must be allowed to list %s, unless the check for writes that bypass s3fence is turned off with %s: %w", p.URL(), off, err)
		}
	}
	return nil
}

// peekPlaces returns the scope's prefixes, or nil if its fence can't be read, or is a shared scope's. The later steps reuse that read.
func (s *Scope) peekPlaces(ctx context.Context) []Place {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	g, err := s.RootGuard(ctx)
	if err != nil {
		return nil
	}
	if s.CheckOwnable(ctx, g) != nil {
		return nil
	}
	owns, _ := s.Owns(ctx, g)
	if s.seen.guard == g {
		s.seen.bucket, _, _ = s.Site.RootOf("") // RootGuard has checked it
	}
	places, _ := Places(owns)
	return places
}

func (s *Scope) listingError(ctx context.Context, p Place) error {
	if p == s.prefix.tried {
		return s.prefix.listingErr
	}
	b, err := s.Site.Bucket(ctx, p.Bucket)
	if err != nil {
		return err
	}
	return tryListing(ctx, b.Store, p.Prefix)
}

// tryListing makes one attempt to list the first key under prefix.
func tryListing(ctx context.Context, store engine.Store, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	for _, err := range store.List(ctx, engine.ListOptions{Prefix: prefix, FirstPage: 1}) {
		return err
	}
	return nil
}
