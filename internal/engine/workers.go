package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// This file creates, converts, repairs and ends a shared scope. Its fence has the format of an exclusive scope's. Its
// number is the floor: the lowest number that may write. Nobody claims it.

// WorkersOptions describe the scope that [Guard.MakeWorkers] creates.
type WorkersOptions struct {
	// Issuer, Owns, AfterLostFence and DryRun are as in [ExclusiveOptions].
	Issuer         IssuerID
	Owns           []string
	AfterLostFence bool
	DryRun         bool

	// Carried converts a scope that was in use. It is the highest claim in the scope's old fences, or else 1.
	Carried int64
	// BeforeFloor, unless nil, is called once the fence exists, and before it admits anybody who it did not admit before.
	BeforeFloor func(context.Context) error
}

// MakeWorkers is [Guard.MakeExclusive] for a shared scope. Workers never claim, so the floor is 0, which admits nobody,
// until the check for overlaps after the fence was written has passed. It is then 1, or the claim that a conversion carries.
// After a conversion, no worker can write until the fence's Quiet, when the old writers' requests can no longer be applied.
func (g *Guard) MakeWorkers(ctx context.Context, scope string, o WorkersOptions) (*ExclusiveScope, error) {
	if o.Carried > 0 { // the old fence may be lost
		if err := g.checkNeverLeft(ctx, partialToken(o.Issuer, scope, 0, "")); err != nil {
			return nil, err
		}
	}
	f, err := g.MakeExclusive(ctx, scope, ExclusiveOptions{
		Issuer: o.Issuer, Owns: o.Owns, AfterLostFence: o.AfterLostFence, DryRun: o.DryRun, workers: true, carried: o.Carried,
	})
	if err != nil || o.DryRun {
		return f, err
	}
	h, err := g.holderOf(g.Home(), scope)
	if err != nil {
		return nil, err
	}
	if o.BeforeFloor != nil {
		if err := o.BeforeFloor(ctx); err != nil {
			return nil, err
		}
		f = nil // the wait counts from a date after that
	}
	return h.update(ctx, f, h.read, func(f *ExclusiveScope, _ int) (bool, error) {
		floor := max(f.carried, 1)
		switch {
		case f.Number >= floor:
			return false, CheckLeft(f.Claim())
		case f.inRepair(): // this floor would admit the tokens from before the repair
			return false, f.Unfinished()
		case f.Number == 0: // another call may have listed prefixes, and then have failed its check or been interrupted
			unchecked := slices.DeleteFunc(slices.Clone(f.Owns), func(url string) bool { return slices.Contains(o.Owns, url) })
			if err := h.checkAlone(ctx, unchecked, anyOverlap); err != nil {
				return false, err
			}
		}
		if f.carried > 0 {
			f.quietAfter(f.Date.Add(h.workersWait()), "its writers from before the conversion")
		}
		f.Number = floor
		return true, nil
	})
}

// A WorkersRepair has the options of [Guard.RepairWorkers].
type WorkersRepair struct {
	// Owns are as for [Guard.RebuildFence].
	Owns   []string
	DryRun bool
	// RaiseCounter, unless nil, is called once the workers are stopped, and returns a higher floor. A scope that records the
	// tokens of events needs it: see [EventGroup].
	RaiseCounter func(context.Context) (floor int64, err error)
}

// RepairWorkers raises the floor of a shared scope to the number of floor, and rebuilds its fence if that is missing,
// damaged or restored. The fence is under the Guard's root, and the counter must have reached that number. No worker can write
// until the fence's Quiet, when the requests of earlier tokens can no longer be applied. If the repair is interrupted, no worker
// can write until it is repeated.
//
// A scope that was left is refused with [ErrIssuerRefuses], and one that overlaps another with [ErrScopeMismatch]. A dry run
// makes only those checks.
func (g *Guard) RepairWorkers(ctx context.Context, floor Token, o WorkersRepair) (*ExclusiveScope, error) {
	h, owns, err := g.mayOwn(ctx, g.Home(), floor.Scope(), o.Owns, false)
	if err != nil {
		return nil, err
	}
	if err := g.checkNeverLeft(ctx, floor); err != nil {
		return nil, err
	}

	f, err := h.update(ctx, nil, h.readToRebuild, func(f *ExclusiveScope, _ int) (bool, error) {
		switch {
		case IsLeft(f.Claim()):
			return false, CheckLeft(f.Claim())
		case f.Issuer == floor.Issuer() && f.Number > floor.Number():
			return false, &Refusal{Reason: ErrStale, Key: h.key, URL: h.url, Claim: f.Claim(), Offered: recordOf(floor)}
		}
		if err := h.stopWorkers(f, floor.Issuer(), owns, 0); err != nil {
			return false, err
		}
		f.WaitsFor = beforeRebuild
		// A scope without an owner counts too: its first claim may have passed its check while our fence was missing.
		if err := h.checkAlone(ctx, f.Owns, intactOverlap); err != nil || o.DryRun {
			return false, err
		}
		return true, h.putSigns(ctx, f.Owns)
	})
	if err != nil || o.DryRun {
		return f, err
	}
	if err := h.checkAlone(ctx, f.Owns, intactOverlap); err != nil { // an overlapping scope may have been created meanwhile
		return nil, err
	}
	number := floor.Number()
	if o.RaiseCounter != nil {
		if number, err = o.RaiseCounter(ctx); err != nil {
			return nil, err
		}
	}
	return h.settleStop(ctx, f, number)
}

// EndWorkers is the first step of [Guard.Leave] for a shared scope whose fence is under home. It also works if that fence is
// missing, damaged or restored, and then needs owns. It returns the fence, whose Quiet says when the workers' requests can no
// longer be applied.
func (g *Guard) EndWorkers(ctx context.Context, home, scope string, id IssuerID, owns []string) (*ExclusiveScope, error) {
	h, owns, err := g.mayOwn(ctx, home, scope, owns, true)
	if err != nil {
		return nil, err
	}
	swapped := false
	f, err := h.update(ctx, nil, h.readToRebuild, func(f *ExclusiveScope, _ int) (bool, error) {
		if IsLeft(f.Claim()) {
			return false, nil
		}
		swapped = true
		return true, h.stopWorkers(f, id, owns, leftNumber)
	})
	if err != nil || !swapped {
		return f, err
	}
	return h.settleStop(ctx, f, leftNumber)
}

// readToRebuild is [holder.readAnyway] for a shared scope.
func (h *holder) readToRebuild(ctx context.Context) (*ExclusiveScope, error) {
	f, old, err := h.readAnyway(ctx)
	if err == nil && !f.Workers && len(f.Owns) > 0 && !IsLeft(f.Claim()) {
		return nil, RefuseWorkers(f.Owns[0])
	}
	return f, cmp.Or(err, CheckLeft(old))
}

// stopWorkers makes f a fence that admits no worker, with the number 0 or leftNumber, and adds owns to its prefixes. Workers hold no permits, so the
// wait for their requests counts from when the swap is applied. Quiet allows for the latest such time.
func (h *holder) stopWorkers(f *ExclusiveScope, id IssuerID, owns []string, number int64) error {
	*f = ExclusiveScope{Scope: f.Scope, Issuer: id, Number: number, Workers: true, Owns: f.Owns, Date: f.Date, etag: f.etag}
	f.quietAfter(h.bounds.DeadAfter(h.newLimit().end()).Add(h.workersWait()), "its workers")
	_, err := f.own(owns)
	if len(f.Owns) == 0 {
		return invalid("the fence of scope %s no longer says which prefixes the scope owns: name them", f.Scope)
	}
	return err
}

// workersWait is how long after a change of the fence a request can be applied whose writer has not seen that change.
// It has another S, because a slow clock may date the change, and a fast one the end of the wait.
func (h *holder) workersWait() time.Duration {
	return workersFenceAge + h.bounds.RequestLifetime() + h.g.lockWait() + h.bounds.S
}

// settleStop follows the swap of [holder.stopWorkers], which has resulted in stopped. The date of that response bounds
// when the swap was applied, so it shortens the wait accordingly. It also gives the fence its number.
func (h *holder) settleStop(ctx context.Context, stopped *ExclusiveScope, number int64) (*ExclusiveScope, error) {
	return h.update(ctx, stopped, h.readToRebuild, func(f *ExclusiveScope, _ int) (bool, error) {
		switch {
		case f.Number == number && !f.Quiet.Equal(stopped.Quiet): // the response was lost, or another process has done the same
			return false, nil
		case f.Number != stopped.Number || !f.Quiet.Equal(stopped.Quiet):
			return false, errors.New("the fence of scope " + h.scope + " has changed meanwhile: repeat this")
		}
		f.Number = number
		f.Quiet = stopped.Date.Add(h.workersWait())
		f.WaitsFor = "its workers"
		return true, nil
	})
}

// leaveWorkers is [Guard.Leave] for a shared scope, whose fence is f.
func (g *Guard) leaveWorkers(ctx context.Context, f *ExclusiveScope, last Token) error {
	f, err := g.EndWorkers(ctx, last.Home(), f.Scope, f.Issuer, nil)
	if err != nil {
		return err
	}
	g.recordOwner(ctx, last, g.readOwners)
	h, err := g.holderOf(last.Home(), last.Scope())
	if err != nil {
		return err
	}
	return h.awaitDate(ctx, f, f.Quiet)
}

// awaitDate waits until a read of the fence is dated after until. f is the last read.
func (h *holder) awaitDate(ctx context.Context, f *ExclusiveScope, until time.Time) error {
	waitAt := func(f *ExclusiveScope) *Waiting {
		return h.quietWait(&ExclusiveScope{Date: f.Date, Quiet: until, WaitsFor: "its workers"})
	}
	return h.wait(ctx, waitAt(f), func() time.Duration { return pollInterval }, func() (*Waiting, error) {
		f, err := h.read(ctx)
		if err != nil {
			return nil, err
		}
		return waitAt(f), nil
	})
}
