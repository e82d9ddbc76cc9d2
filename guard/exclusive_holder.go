package guard

import (
	"context"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"time"
)

// admit refuses a token that is not the fence's owner or a newer one.
func (h *holder) admit(f *ExclusiveScope, tok Token) error {
	r := &Refusal{Key: h.key, URL: h.url, Claim: f.Claim(), Offered: tok.record()}
	owner := Record{Issuer: f.Issuer, Scope: f.Scope, Number: f.Number, Sequence: 1}
	switch r.Reason = shutsOut(owner, r.Offered); r.Reason {
	case "":
		return nil
	case ErrIssuerMismatch:
		r.Claim, r.Cures = &owner, otherCounter(owner)
	default:
		if !r.byLeaving() {
			r.Cures = overtaken(r.Offered, r.Claim.Fence())
		}
	}
	return r
}

// entered reports whether tok has claimed the scope and waited.
func (h *holder) entered(tok Token) (yes bool) {
	h.locked(func() { yes = h.owner == tok })
	return yes
}

// enter claims the scope for tok, unless tok's number has it already, and waits until no request
// of a former owner can be committed. With recheck, it reads the fence even if tok is known to
// have owned it. claimed reports whether this call raised the fence.
func (h *holder) enter(ctx context.Context, tok Token, recheck bool) (claimed bool, err error) {
	if !recheck && h.entered(tok) {
		return false, nil
	}
	unlock, err := h.lock(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	f := h.last()
	if f != nil {
		needsConfirming := recheck && f.Number == tok.number
		if f.Issuer != tok.issuer || needsConfirming {
			f = nil
		}
	}
	f, err = h.update(ctx, f, h.read, func(f *ExclusiveScope, _ int) (bool, error) {
		if rival := f.claimant != "" && f.claimant != h.id; claimed && f.Number == tok.number && rival {
			return false, &Refusal{Reason: ErrReplayed, Key: h.key, URL: h.url, Offered: tok.record(), Held: f.Claim()}
		}
		if err := h.admit(f, tok); err != nil || f.Number == tok.number {
			return false, err
		}
		// The former owner may be this Guard, which need not wait for itself.
		unanswered, err := h.stop(ctx)
		h.withdraw(f, unanswered)
		if f.passTo(tok.number, h.bounds); tok.issuer.Numbered() && tok.number != leftNumber {
			f.claimant = h.id
		}
		claimed = true
		return true, err
	})
	if err == nil && claimed { // before the wait, during which the former owner is refused
		h.g.recordOwner(ctx, tok)
	}
	if err == nil && !h.entered(tok) {
		if err = h.awaitQuiet(ctx, f, tok); err == nil {
			h.locked(func() { h.owner, h.until = tok, time.Time{} })
		}
	}
	return claimed, err
}

// quietWait describes the wait that f imposes on its owner. It is nil if there is none.
func (h *holder) quietWait(f *ExclusiveScope) *Waiting {
	if f.Date.After(f.Quiet) {
		return nil
	}
	until := f.Quiet.Add(time.Second)
	return &Waiting{
		Key: h.key, URL: h.url, Until: until, For: until.Sub(f.Date),
		Why: "in scope " + h.scope + ", requests of " + f.WaitsFor + " may still be on their way",
	}
}

// awaitQuiet returns when a response is dated after the fence's quiet time.
func (h *holder) awaitQuiet(ctx context.Context, f *ExclusiveScope, tok Token) (err error) {
	if h.quietWait(f) != nil && h.age() > time.Second { // the reading may be from before the end
		if f, err = h.read(ctx); err == nil {
			err = h.admit(f, tok)
		}
	}
	if err != nil {
		return err
	}
	return h.wait(ctx, h.quietWait(f), func() (*Waiting, error) {
		f, err := h.read(ctx)
		if err != nil {
			return nil, err
		}
		return h.quietWait(f), h.admit(f, tok)
	})
}

// wait announces w, if there is one, and sleeps until look finds nothing left to wait for.
func (h *holder) wait(ctx context.Context, w *Waiting, look func() (*Waiting, error)) (err error) {
	if w == nil {
		return nil
	}
	if h.g.noWait {
		return &Refusal{
			Reason: ErrLeaseHeld, Key: w.Key, URL: w.URL, PossibleFrom: w.Until,
			Detail: w.Why + "; possible from " + formatDate(w.Until) + " on, by the store's clock",
			Cures:  []Cure{{Kind: CureWaitQuiet, Scope: h.scope, Until: w.Until}},
		}
	}
	over := make(chan struct{})
	defer close(over)
	w.Over = over
	h.g.log.InfoContext(ctx, "waiting", "url", w.URL, "why", w.Why, "for", w.For)
	if h.g.waiting != nil {
		h.g.waiting(*w)
	}
	for w != nil && err == nil {
		until := w.Until
		if err = sleep(ctx, min(w.For, pollInterval)); err == nil {
			w, err = look()
		}
		if err != nil && ctx.Err() != nil {
			err = &WaitError{PossibleFrom: until, Err: ctx.Err()}
		}
	}
	return err
}

// pollInterval is how often a waiting write checks whether a newer owner has written.
const pollInterval = 30 * time.Second

// sign starts an attempt of tok, and returns its limit. [permit.end] must follow.
func (h *holder) sign(ctx context.Context, tok Token, long bool) (Limit, error) {
	if l, ok := h.begin(tok, long, false); ok {
		return l, nil
	}
	unlock, err := h.lock(ctx)
	if err != nil {
		return Limit{}, err
	}
	defer unlock()
	for renewed := false; ; renewed = true {
		if l, ok := h.begin(tok, long, renewed); ok {
			return l, nil
		}
		if err := h.renew(ctx, tok, long); err != nil {
			return Limit{}, err
		}
	}
}

// A holder turns to the shared permit if the fence has this many entries, or if it has lost
// this many races for one.
const (
	maxHolders   = 16
	crowdedAfter = 6
)

// renew takes a permit for tok, which has entered. The caller holds busy.
func (h *holder) renew(ctx context.Context, tok Token, long bool) error {
	f := h.last()
	if f.Number == tok.number && !f.SharedUntil.IsZero() {
		f = nil // another holder has most likely extended it
	}
	var until, recorded time.Time
	var spare time.Duration
	third := h.bounds.T / 3
	_, err := h.update(ctx, f, h.read, func(f *ExclusiveScope, lostRaces int) (bool, error) {
		if err := h.admit(f, tok); err != nil {
			return false, err
		}
		if f.Number != tok.number || !h.entered(tok) {
			return false, h.broken(ErrFenceLost, "no longer has the claim of this token")
		}
		f.Permits = slices.DeleteFunc(f.Permits, func(p Permit) bool { return f.Date.After(h.bounds.deadAfter(p.Until)) })
		until, spare = h.fresh().end(), third
		own := f.permit(h.id)
		noRoom := own < 0 && len(f.Permits) >= maxHolders
		if shared := noRoom || lostRaces >= crowdedAfter || f.SharedUntil.After(f.Date); shared && !long {
			// Holders come back at different times, so that one extends it and the others only read.
			spare = third/2 + mathrand.N(third)
			extend := until.Sub(f.SharedUntil) > h.bounds.T/2
			if extend {
				f.SharedUntil = until
			}
			until, recorded = f.SharedUntil, f.SharedUntil
			return extend, nil
		}
		if recorded = until; long {
			recorded = until.Add(longCommit)
		}
		if own < 0 {
			own, f.Permits = len(f.Permits), append(f.Permits, Permit{Holder: h.id, Name: h.g.holderName})
		}
		if p := &f.Permits[own]; recorded.After(p.Until) {
			p.Until = recorded.UTC()
		}
		h.locked(func() { h.listed = true })
		return true, nil
	})
	if err == nil {
		h.grant(until, recorded, spare)
	}
	return err
}

// withdraw cuts the holder's entry down to the expiry of its last unanswered attempt, or removes
// it if there is none. It reports whether f has changed. Signing must have stopped.
func (h *holder) withdraw(f *ExclusiveScope, unanswered time.Time) bool {
	switch own := f.permit(h.id); {
	case own >= 0 && unanswered.IsZero():
		f.Permits = slices.Delete(f.Permits, own, own+1)
	case own >= 0 && unanswered.Before(f.Permits[own].Until):
		f.Permits[own].Until = unanswered.UTC()
	default:
		return false
	}
	return true
}

const releaseTimeout = 10 * time.Second

// release gives up the holder's permit, on a fresh, bounded context.
func (h *holder) release(ctx context.Context) error {
	var listed bool
	if h.locked(func() { listed = h.listed }); !listed {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	unlock, err := h.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	unanswered, err := h.stop(ctx)
	if err != nil {
		return err
	}
	f := h.last()
	if f.permit(h.id) < 0 {
		f = nil // a swap without an answer may have added it
	}
	_, err = h.update(ctx, f, h.read, func(f *ExclusiveScope, _ int) (bool, error) { return h.withdraw(f, unanswered), nil })
	if err != nil {
		return err
	}
	h.locked(func() { h.listed = !unanswered.IsZero() })
	if !unanswered.IsZero() {
		h.g.log.WarnContext(ctx, "a request had no answer, so the next owner waits until it is dead", "scope", h.scope, "until", formatDate(h.bounds.deadAfter(unanswered)))
	}
	return nil
}

// releaseIdle releases a permit that has lapsed. If that fails, the permit dies by itself.
func (h *holder) releaseIdle() {
	if err := h.release(context.Background()); err != nil {
		h.g.log.Debug("an idle permit was not released", "scope", h.scope, "error", err)
	}
}

// Release gives up the Guard's permits in exclusive scopes, so that the next owner need not
// wait. Call it when the writes are done, even if they failed or ctx has ended: it takes at most
// ten seconds of its own per scope. It first waits for the requests in flight. It makes no
// request if the Guard holds no permit, and a later write takes a new one.
//
// After an error, or if a request had no answer, the next owner waits up to 165 seconds. Nothing
// is lost. A Guard that writes nothing for 30 seconds releases its permits by itself.
func (g *Guard) Release(ctx context.Context) error {
	var errs []error
	for _, held := range g.holders.Range {
		h := held.(*holder)
		if err := h.release(ctx); err != nil {
			errs = append(errs, fmt.Errorf("release the permit of scope %s: %w", h.scope, err))
		}
	}
	return errors.Join(errs...)
}
