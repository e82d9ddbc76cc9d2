package scope

// This file restores the counter of an unconverted scope, so that the scope can be converted or left. It also tells such a
// scope from one that has lost its fence.

import (
	"cmp"
	"context"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// keepKind refuses a plan that might change the kind of a named scope, if its counter has no home, and no fence with
// prefixes can be read. id is that of its old fence or its objects, or zero.
func (s *survey) keepKind(ctx context.Context, r *Repair, at location, id engine.IssuerID) error {
	e := s.evidenceFor(r.Scope)
	if !e.missing || r.Scope == engine.ProfileScope {
		return nil
	}
	unused := id == engine.IssuerID{}
	own := at.counter
	ours := at.counted && cmp.Or(own.Issuer, id) == id
	current := ours && own.Number >= e.highest(id) // a counter that is behind may be from before a conversion
	shared := !unused && hasKeyItems(ctx, s.Issuer, r.Scope, id)
	unconverted := unused || (ours && !shared && (current || !e.hadFence))

	_, inBucket := s.Issuer.(*issuer.S3)
	tombstone := e.newest.Record != nil && e.newest.Record.State == engine.Deleted
	// Wiping .s3fence/ deletes both the fence and an S3 counter. That may happen after a conversion,
	// which removes the tombstones but not the ledgers.
	ledger := e.newest.Metadata[rules.RecentKey] != "" && !inBucket
	switch hasPrefixes := r.home != nil; {
	case hasPrefixes && (shared || (s.Shared && !unused && !current)):
	case hasPrefixes && (unconverted || tombstone):
		return ErrOwnsNothing
	case hasPrefixes:
		r.Assumes = "it was exclusive, with its fence under " + r.home.Home() + "; under another root its old tokens would stay valid"
	case unconverted:
	case !shared && (tombstone || (ledger && !e.hadFence)):
		r.Assumes = "it is still unconverted, as it was when " + e.newest.URL + " was written"
	case shared, s.Shared:
		r.Workers = true
		return ErrNoPrefixes
	default:
		return ErrUnknownKind
	}
	return nil
}

// planUnconverted completes the plan r, whose options are set. lists are the scope's lists of owners, and id is its issuer id.
func (r *Repair) planUnconverted(ctx context.Context, lists []ownerList, id engine.IssuerID) (err error) {
	for _, l := range lists {
		if !engine.IsLeft(lastOwner(l.owners, id, r.Scope)) {
			continue
		}
		if fence, _ := l.g.ScopeState(ctx, "", r.Scope); fence.Issuer == id { // readFences has reported any error
			return l.checkNotLeft(id, fence.URL)
		}
	}
	r.Unconverted = true
	if r.Counter, err = r.site.Issuer.Reconcile(ctx, r.Scope, r.options); err != nil || !r.Counter.Changed {
		return err
	}
	r.options.AtLeast = r.Counter.After.Number + skipped
	r.Counter, err = r.site.Issuer.Reconcile(ctx, r.Scope, r.options)
	return err
}
