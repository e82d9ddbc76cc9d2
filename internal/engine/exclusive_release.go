package engine

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// upkeepInterval is how often a holder with an entry checks for a newer owner.
	upkeepInterval = time.Second
	// releaseTimeout bounds a release: its wait for fenceLock, its reads and its swaps.
	releaseTimeout = 10 * time.Second
)

// putEntry gives the holder an entry in f that lasts at least to until, and starts its upkeep. f is
// about to be swapped in, and that swap may be applied even if it is never confirmed.
func (h *holder) putEntry(f *ExclusiveScope, until time.Time) {
	own := permitOf(f.Permits, h.id)
	if own < 0 {
		f.Permits = append(f.Permits, Permit{Holder: h.id, Name: h.g.holderName, Until: until.UTC()})
	} else if until.After(f.Permits[own].Until) {
		f.Permits[own].Until = until.UTC()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hasEntry = true
	h.lastUsed = time.Now()
	if h.upkeepTimer == nil {
		h.upkeepTimer = time.AfterFunc(upkeepInterval, h.upkeep)
	}
	h.upkeepTimer.Reset(upkeepInterval)
}

func (h *holder) mayHaveEntry() (yes bool) {
	h.locked(func() { yes = h.hasEntry })
	return yes
}

// upkeep checks for a newer owner, releases the entry if that is due, and schedules its own next call.
// It runs on a timer, so a Guard needs no closing.
func (h *holder) upkeep() {
	ctx := context.Background()
	due := func() (yes bool) {
		h.locked(func() { yes = h.hasEntry && h.releaseDue() })
		return yes
	}
	if h.mayHaveEntry() && !due() {
		h.refresh(ctx)
	}
	var err error
	if due() {
		if err = h.release(ctx); err != nil {
			h.g.log.DebugContext(ctx, "the permit was not released", "scope", h.scope, "error", err)
		}
	}
	next := upkeepInterval - h.age()%upkeepInterval // counted from the last read
	h.mu.Lock()
	defer h.mu.Unlock()
	giveUp := err != nil && time.Since(h.lastUsed) >= h.bounds.T+h.g.lockWait() // the entry expires by itself
	if h.hasEntry && !giveUp {
		h.upkeepTimer.Reset(next)
	}
}

// drain stops signing, and waits until the attempts that are in flight now have ended. Each has a
// timeout. The next owner need not wait for those that get a final response.
func (h *holder) drain(ctx context.Context) error {
	h.stopSigning()
	slow := time.AfterFunc(time.Second, func() {
		h.g.log.WarnContext(ctx, "waiting for requests in flight, so that the next owner need not", "scope", h.scope)
	})
	defer slow.Stop()
	for _, a := range h.openAttempts(isInFlight) {
		select {
		case <-a.ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// release is [holder.releaseEntry] for a caller that does not hold fenceLock. It continues even if ctx
// has ended, for at most releaseTimeout.
func (h *holder) release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	unlock, err := h.fenceLock.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return h.releaseEntry(ctx)
}

// releaseEntry stops signing, and shortens the holder's entry to what the open attempts need. If none
// is open, it removes the entry. A holder without an entry, such as a user of the shared permit, has
// nothing to release. The caller holds fenceLock.
func (h *holder) releaseEntry(ctx context.Context) error {
	if !h.mayHaveEntry() {
		return nil
	}
	// longAnswered is cleared first, so that a response during the swap makes another release due.
	var longAnswered bool
	var unansweredSwap string
	h.locked(func() {
		longAnswered = h.longAnswered
		h.longAnswered = false
		unansweredSwap = h.unansweredSwap
	})
	needed, inFlight := h.stop()

	f := h.last()
	if !f.clone().cutEntry(h.id, needed, h.bounds) {
		f = nil // read it again: a swap without a final response may have added or extended the entry
	}
	f, err := h.updateWithBackoff(ctx, f, h.read, releaseBackoff, func(f *ExclusiveScope, _ int) (bool, error) {
		changed := f.cutEntry(h.id, needed, h.bounds)
		// If a swap without a final response still matches the fence, it could add the entry after
		// this release. So swap even without a change: the new ETag makes that one fail.
		return changed || f.etag == unansweredSwap, nil
	})
	if err != nil {
		h.locked(func() { h.longAnswered = h.longAnswered || longAnswered })
		return err
	}

	// An attempt in flight may yet get a final response, and then more can be released. The rest of
	// the entry stays in the fence until the other attempts can no longer be applied.
	h.locked(func() { h.hasEntry = inFlight })
	h.warnOfUnanswered(ctx, f.Date)
	return nil
}

// warnOfUnanswered logs one warning if an attempt without a final response can still be applied at
// date, and so delays the next owner.
func (h *holder) warnOfUnanswered(ctx context.Context, date time.Time) {
	until := latestExpiry(h.openAttempts(func(a attempt) bool { return !a.inFlight }))
	var warn bool
	h.locked(func() {
		warn = until.After(h.warnedUntil)
		if warn {
			h.warnedUntil = until
		}
	})
	dead := h.bounds.DeadAfter(until)
	if warn && !date.After(dead) {
		h.g.log.WarnContext(ctx, "a request got no final response; the next owner must wait until that request can no longer be applied",
			"scope", h.scope, "until", formatDate(dead))
	}
}

// Release releases the Guard's permits in exclusive scopes, so that the next owner need not wait. Call
// it before the process ends, even if the writes failed or ctx has ended. It makes no request if the
// Guard holds no permit, and a later write takes a new permit.
//
// Release first waits for the requests in flight, including those of cancelled writes. Each takes at
// most a minute, or 16 minutes for the completion of more than 256 parts. Cancelling ctx does not end
// that wait; only a deadline that had not yet passed at the call does. Releasing then takes at most
// ten seconds per scope. Finally, in either kind of scope, Release waits up to three seconds for any
// other writes in flight: see [Store.Drain]. It warns if failed releases of attempts still block keys.
//
// After an error, or if a request got no final response, the next owner waits as after a crash.
// Nothing is lost, and after an error another call may still succeed. A Guard releases a permit
// automatically when a newer owner claims the scope, and after seven seconds without a write.
func (g *Guard) Release(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	ctx = context.WithoutCancel(ctx)
	if time.Now().Before(deadline) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	var errs []error
	for _, held := range g.holders.Range {
		h := held.(*holder)
		if !h.mayHaveEntry() {
			continue
		}
		drainErr := h.drain(ctx)
		if err := errors.Join(drainErr, h.release(ctx)); err != nil {
			errs = append(errs, fmt.Errorf("release the permit of scope %s: %w", h.scope, err))
		}
	}
	g.store.Drain(ctx)
	g.rootGuard.store.Drain(ctx)
	g.unreleased.report(ctx, Loud(g.log))
	return errors.Join(errs...)
}
