package scope

// This file repairs a shared scope. Nothing records the highest number that its counter has issued, so a repair
// raises the counter and the floor to a number that follows from the store's date.

import (
	"cmp"
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// forWorkers reports whether a URL scope is shared, according to the first of these that is not nil: its fence, its
// pointer, and its counter in a table. known is false if all are nil.
func forWorkers(fence *engine.ExclusiveScope, p *pointer.Pointer, counter *issuer.Counter) (workers, known bool) {
	switch {
	case fence != nil:
		return fence.Workers, true
	case p != nil:
		return p.Workers, true
	case counter != nil:
		return counter.Home == "", true
	}
	return false, false
}

// embeddedItem reads the counter that a URL scope has in the embedded store's issuer. Only workers have one there.
func embeddedItem(ctx context.Context, at site.Site, name string) (it item, err error) {
	if it.issuer, err = at.Table(ctx); err == nil {
		err = it.read(ctx, name)
	}
	return it, err
}

// isShared reports whether a scope with prefixes and without a pointer is shared. fence is nil if nothing can be read from
// it, and id is the scope's issuer id. If nothing shows the kind, it notes that in r.
func (s *survey) isShared(ctx context.Context, r *Repair, at location, fence *engine.ExclusiveScope, id engine.IssuerID) bool {
	switch {
	case fence != nil:
		return fence.Workers
	case at.homed, at.counter.Shared:
		return at.counter.Shared
	case s.Shared && !s.all, hasKeyItems(ctx, s.Issuer, r.Scope, id):
		return true
	}
	s.assumeExclusive(r)
	return false
}

// assumeExclusive notes that only the default makes the scope exclusive.
func (s *survey) assumeExclusive(r *Repair) {
	if r.Assumes == "" && !s.evidenceFor(r.Scope).hadFence { // only a job is listed as an owner
		r.Assumes = "it was a job's; if workers shared it, repair it alone with --shared"
	}
}

// planWorkers completes the plan r, whose counter is chosen. fence is nil if nothing can be read from it.
//
// A rollback can leave no evidence, since deletes leave no object. So a scope that the user has named is always repaired.
// A repair of all scopes needs evidence, because it makes the workers fail for some minutes.
func (s *survey) planWorkers(ctx context.Context, r *Repair, fence *engine.ExclusiveScope) (err error) {
	_, ofURL := Bucket(r.Scope)
	if ofURL && len(r.Owns) != 1 {
		return usage.Errorf("scope %s is shared, and owns only its own prefix: name it by that URL, and by nothing else", r.Scope)
	}
	if fence != nil && r.Rebuild == "" { // only init adds prefixes to an intact fence, since it checks their objects
		r.Owns = fence.Owns
	}
	r.Workers = true
	if r.InTable {
		r.Repoint = r.Repoint || !r.pointer.Workers
		r.options.Home = ""
	} else {
		r.options.Shared = true
	}
	if fence != nil && fence.Number == 1 { // the first floor is set before any number is issued
		r.options.AtLeast = r.written
	}
	if r.Counter, err = r.site.Issuer.Reconcile(ctx, r.Scope, r.options); err != nil {
		return err
	}
	if r.InTable && r.Counter.After.Home != "" {
		return s.refuse(r.Scope, "it is shared, but its counter is now a job's, so nothing was changed: leave the scope, and create it again")
	}
	var floor int64
	if fence != nil {
		floor = fence.Number
	}
	if fence != nil && floor == 0 {
		inRepair := needsRebuild(fence.Unfinished())
		if c := r.Counter.Before; !ofURL && inRepair == "" && c != nil && c.Shared && c.Issuer == fence.Issuer && !r.Counter.Moved {
			return unfinished(fence) // a floor would skip the rest of a conversion
		}
		r.Rebuild = cmp.Or(r.Rebuild, inRepair)
	}
	byDate, err := r.aboveEarlierSkips(ctx)
	if err != nil {
		return err
	}
	// No counter issues 10,000 numbers a second, so one that is further above its floor was raised by an interrupted repair.
	interrupted := r.Counter.After.Number-floor >= max(skipped, (byDate-floor)/100)
	if s.all && !r.Needed() && !interrupted {
		return nil
	}
	r.options.AtLeast = max(byDate, r.Counter.After.Number+skipped)
	r.Counter, err = r.site.Issuer.Reconcile(ctx, r.Scope, r.options)
	return err
}

// raiseFloor raises the floor above the number of the repaired counter, and rebuilds the fence if necessary.
func (r *Repair) raiseFloor(ctx context.Context, dryRun bool) error {
	floor, err := engine.NewToken(r.Counter.After.Issuer, r.Scope, r.Counter.After.Number)
	if err != nil {
		return err
	}
	f, err := r.home.RepairWorkers(ctx, floor, engine.WorkersRepair{Owns: r.Owns, DryRun: dryRun, RaiseCounter: r.skipToFloor})
	if errors.Is(err, engine.ErrStale) { // a later repair has finished first
		f, err = r.home.ExclusiveScope(ctx, r.home.Home(), r.Scope)
	}
	if err == nil && !dryRun {
		r.Quiet = f.Quiet.UTC()
	}
	return err
}

// skipToFloor raises the counter past the numbers that workers have taken until they were stopped, and returns the new floor.
func (r *Repair) skipToFloor(ctx context.Context) (int64, error) {
	o := r.options
	o.DryRun = true
	current, err := r.site.Issuer.Reconcile(ctx, r.Scope, o)
	if err != nil {
		return 0, err
	}
	o.DryRun = false
	o.AtLeast = rules.FloorAbove(current.After.Number + skipped)
	raised, err := r.site.Issuer.Reconcile(ctx, r.Scope, o)
	if err != nil {
		return 0, err
	}
	r.Counter.After = raised.After
	return o.AtLeast, nil
}
