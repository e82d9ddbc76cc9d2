package issuer

// This file has the parts of [InitShared] that only an unconverted scope needs.

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// readOldClaims sets s.carried if the scope is being converted, or gains a bucket in which it has an old fence. root is the state
// of its fence. It refuses a scope that was left in one of its buckets, and a counter that is behind a claim.
func (s *sharedInit) readOldClaims(ctx context.Context, root engine.ScopeState) error {
	c := s.counter
	if _, ofURL := scopename.Bucket(s.scope); ofURL || s.FirstUse || c == (Counter{}) {
		return nil
	}
	if c.Home == "" && c.Number > 0 {
		s.carried = 1
	}

	var claims []*guard.Record
	if root.Exclusive == nil {
		claims = append(claims, root.Claim)
	}
	for _, p := range s.places {
		// Until the counter has recorded it, a root under a prefix may not be the one that the old writers have used.
		expected := p.hasOwnFence(s.g.Home())
		if !expected && (c.Home != "" || s.g.Home() == p.g.Store().URL("")) {
			continue
		}
		info, err := p.g.Stat(ctx, engine.ScopeFenceKey("", s.scope))
		absent := errors.Is(err, guard.ErrNotFound) || (!expected && errors.Is(err, guard.ErrDenied))
		if err != nil && !absent {
			return fmt.Errorf("look for an old fence of scope %s: %w", s.scope, err)
		}
		if !engine.IsExclusiveFence(info.Metadata) { // that would be another scope's, and the check for overlaps reads it
			claims = append(claims, info.Record)
		}
		if expected || !absent {
			s.oldFences = append(s.oldFences, p)
		}
	}

	for _, claim := range claims {
		if claim == nil || claim.Issuer != c.Issuer {
			continue
		}
		if claim.Number > c.Number { // that includes a scope that was left
			return Behind("scope "+s.scope, c.Number, *claim)
		}
		s.carried = max(s.carried, claim.Number)
	}
	taken, err := s.g.RivalClaim(ctx, s.counted(), s.Owns)
	s.carried = max(s.carried, taken)
	return err
}

func (s *sharedInit) counted() engine.Counted {
	return engine.Counted{Scope: s.scope, Issuer: s.counter.Issuer, Number: s.counter.Number}
}

// putSignposts stops the old tokens in the buckets that have no current fence.
func (s *sharedInit) putSignposts(ctx context.Context) error {
	if s.carried == 0 {
		return nil
	}
	for _, p := range s.oldFences {
		if err := p.g.PutSignpost(ctx, engine.Counted{Scope: s.scope, Issuer: s.counter.Issuer, Number: s.carried}, s.g.Home()); err != nil {
			return err
		}
	}
	return nil
}

// restoreCounter returns cause, the error of a call that has found the counter in the state before. If the call has changed the
// counter's layout, and has certainly written no fence, it changes the layout back, so that the old release can go on.
func (s *sharedInit) restoreCounter(ctx context.Context, before Counter, cause error) error {
	changed := before != (Counter{}) && !before.Shared && s.counter.Shared
	certain := engine.ReasonOf(cause) != "" || errors.Is(cause, guard.ErrDenied) || errors.Is(cause, errCounterChanged)
	if !changed || !certain {
		return cause
	}
	fence, err := s.g.ExclusiveScope(ctx, "", s.scope)
	if err == nil && fence == nil {
		_, err = s.iss.Reconcile(ctx, s.scope, ReconcileOptions{unshare: true})
	}
	if err != nil {
		return fmt.Errorf("%w; the counter has been converted already, so repeat this to finish", cause)
	}
	return cause
}

// sweptPlaces returns the places that are listed in search of tombstones.
func (s *sharedInit) sweptPlaces(ctx context.Context) ([]place, error) {
	if s.FirstUse {
		return nil, nil
	}
	return withTombstones(ctx, s.places, s.scope, true)
}

// countTombstones counts the tombstones under the prefixes, for a dry run.
func (s *sharedInit) countTombstones(ctx context.Context) error {
	places, err := s.sweptPlaces(ctx)
	if err != nil {
		return err
	}
	for _, p := range places {
		for _, err := range tombstone.Keys(ctx, p.g, p.prefix, tombstone.Any) {
			if err != nil {
				return err
			}
			s.result.Tombstones++
		}
	}
	return nil
}

// removeTombstones removes the tombstones under the prefixes. The first removal waits for the old writers' requests.
func (s *sharedInit) removeTombstones(ctx context.Context) error {
	places, err := s.sweptPlaces(ctx)
	if err != nil {
		return err
	}
	for _, p := range places {
		o := p.g.Options()
		o.AwaitKeys = true
		g := engine.New(p.g.Store(), &o)
		joined, err := g.JoinWorkers(s.iss, s.result.Fence)
		if err != nil {
			return err
		}
		n, err := tombstone.Sweep(ctx, p.g, p.prefix, tombstone.Any, joined.RemoveTombstone)
		s.result.Tombstones += n
		if err := errors.Join(err, g.Release(ctx)); err != nil {
			return err
		}
	}
	return nil
}
