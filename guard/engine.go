package guard

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// run is the engine: observe, decide, send under a condition, and observe again if the answer
// is inconclusive. Every guarded write of every kind goes through here.
func (w *write) run(ctx context.Context) error {
	defer func() { w.res.Requests += w.requests }()
	if err := w.proven(ctx); err != nil {
		return err
	}
	defer w.sender.close(ctx, w)
	defer w.readClaimAhead(ctx)()
	seen, err := w.firstSight(ctx)
	for err == nil {
		var v verdict
		if v, err = w.decideUnderClaim(ctx, &seen); err != nil {
			break
		}
		switch v.action {
		case create, replace:
		case wait:
			if o, ok := w.sender.(*over); ok && !sameETag(o.etag, seen.etag) {
				return w.settle(o.another()) // waiting would not help
			}
			if w.waitIsFutile(ctx, seen) {
				return w.settle(w.refusal(ErrRepeatableETag, v.held, nil))
			}
			if w.opts.Wait == nil {
				return w.settle(w.tooEarly(v, seen))
			}
			if !w.opts.DryRun {
				seen, err = w.wait(ctx, v, seen)
				continue
			}
			first := w.waiting(v, seen)
			w.res.Waiting, v.action = &first, replace
		case refuse:
			return w.settle(w.refused(v))
		case missing:
			return w.settle(w.missing(v))
		case applied, fenced:
			w.nothingToDo(ctx, v, seen)
			return nil
		}
		if err = ctx.Err(); err != nil {
			break
		}
		next, answer, sendErr := w.send(ctx, v, seen)
		switch {
		case sendErr != nil:
			seen, err = w.lookAgain(ctx, seen, sendErr)
		case next == lookAgain:
			seen, err = w.observe(ctx)
		case next == ready:
			w.checkDates(ctx, seen.date, answer.Date)
			w.done(ctx, v, seen, answer)
			return nil
		}
	}
	return w.settle(err)
}

// firstSight returns the write's starting point: the remembered last write, the caller's hint,
// or an observation.
func (w *write) firstSight(ctx context.Context) (sighting, error) {
	cut := w.terms() != nil && w.sender.form(w, sighting{}).salted // observed again anyway
	if w.kind.wants.aim != adopting && !w.opts.DryRun && !cut {
		// The memory may be long out of date. Use it only for a request that the store can refuse.
		if last := w.recall(ctx); last.ETag != "" {
			s := last.sighting()
			if _, v, err := w.offer(ctx, s); err == nil && v.action == replace {
				return s, nil
			}
		}
	}
	if w.opts.ExpectAbsent {
		// In a versioned bucket, a delete marker may hide a fenced version, which a create
		// would bypass.
		s, err := w.g.bucketSettings(ctx, &w.call)
		if err != nil {
			return sighting{}, err
		}
		if s.Versioning == VersioningOff {
			return sighting{}, nil
		}
	}
	return w.observe(ctx)
}

// decideUnderClaim decides with a fresh reading of the scope fence. See [Guard.Claim] for the
// limitations.
func (w *write) decideUnderClaim(ctx context.Context, seen *sighting) (verdict, error) {
	o, v, err := w.offer(ctx, *seen)
	if err != nil || v.action != create && v.action != replace && v.action != wait || w.kind.internal {
		return v, err
	}
	if seen.claim, err = w.g.claim(ctx, &w.call, w.res.Record.Scope); err != nil {
		return v, err
	}
	return decide(o, *seen), nil
}

// offer returns the input to the write rule and its verdict. Whether the ETag could come back
// matters only to a replacement. The bucket's settings may say that it can't; they are read
// only if the write would otherwise need a second form, wait, or be refused.
func (w *write) offer(ctx context.Context, seen sighting) (offer, verdict, error) {
	unique := w.kind.wants
	unique.record, unique.accepted, unique.terms = w.res.Record, w.accepts(), w.terms()
	unique.unproven = w.unprovenTerms()
	ifUnique := decide(unique, seen)
	if ifUnique.action != replace {
		return unique, ifUnique, nil
	}
	f := w.sender.form(w, seen)
	f.own = w.kind.own
	if w.g.etags().kind(f) != ETagRepeatable {
		return unique, ifUnique, nil
	}
	o := unique
	o.repeatableETag = true
	if o.terms != nil && !w.opts.StrictETag && !isKMS(w.g.etags().asked(f).sse) {
		var err error
		if o.forms, err = w.sender.etags(ctx, w, seen); err != nil {
			return unique, ifUnique, err
		}
	}
	v := decide(o, seen)
	if v.action == replace && v.form == 0 {
		return o, v, nil
	}
	kind, err := w.etagKind(ctx, f)
	if err != nil || kind != ETagRepeatable {
		return unique, ifUnique, err
	}
	return o, v, nil
}

// lookEvery is how often a waiting write checks whether a newer owner has written.
const lookEvery = 30 * time.Second

// wait waits until the ETag may come back, then observes the object again. It ends early if
// the object changes, or if the write would now be refused.
func (w *write) wait(ctx context.Context, v verdict, seen sighting) (sighting, error) {
	over := make(chan struct{})
	defer close(over)
	waiting := w.waiting(v, seen)
	waiting.Over = over
	w.opts.Wait(waiting)
	end, look := time.NewTimer(waiting.For), time.NewTicker(lookEvery)
	defer end.Stop()
	defer look.Stop()
	for {
		select {
		case <-end.C:
			return w.observe(ctx)
		case <-look.C:
			if now, ok := w.lookWaiting(ctx, seen); ok {
				return now, nil
			}
		case <-ctx.Done():
			if w.lost != nil { // this write may have been applied
				return seen, canceled(ctx.Err(), w.lost)
			}
			return seen, &WaitError{PossibleFrom: v.until, Err: ctx.Err()}
		}
	}
}

// lookWaiting observes the object during a wait. decide reports whether a new decision is due.
// Failures are ignored, because a final observation follows the wait.
func (w *write) lookWaiting(ctx context.Context, before sighting) (now sighting, decide bool) {
	failures := w.failures
	defer func() { w.failures = failures }()
	now, err := w.observe(ctx)
	if err != nil {
		return now, false
	}
	v, err := w.decideUnderClaim(ctx, &now)
	return now, err == nil && (v.action != wait || now.etag != before.etag)
}

// send makes the requests that v asks for. If next is not ready, the committing request has
// not been sent yet.
func (w *write) send(ctx context.Context, v verdict, seen sighting) (next prepared, answer PutResult, err error) {
	if w.opts.DryRun {
		return ready, answer, w.sender.rehearse(ctx, w, v, seen)
	}
	if next, err = w.sender.prepare(ctx, w, v, seen, w.glance); err == nil && next == ready {
		answer, err = w.sender.send(ctx, w, v, seen)
	}
	return next, answer, err
}

// glance checks whether the write should continue. It returns the refusal if not, or an error
// if the check fails.
func (w *write) glance(ctx context.Context) error {
	seen, err := w.observe(ctx)
	if err != nil {
		return err
	}
	v, err := w.decideUnderClaim(ctx, &seen)
	if err == nil && v.action == refuse {
		err = w.refused(v)
	}
	return err
}

// proven refuses to write to a store that the profile source does not vouch for.
func (w *write) proven(ctx context.Context) error {
	g := w.g
	if w.kind.internal {
		g = w.kind.claimant
	}
	if g == nil {
		return nil
	}
	err := g.proven(ctx, &w.call)
	var r *Refusal
	if errors.As(err, &r) {
		about := *r
		about.Key, about.URL, about.Offered = w.key, w.res.URL, w.res.Record
		return &about
	}
	return err
}

// readClaimAhead reads the scope fence while the object is observed, if a reading is due, and
// returns a function that stops the read.
func (w *write) readClaimAhead(ctx context.Context) (stop func()) {
	if w.kind.internal {
		return func() {}
	}
	return w.g.claimAhead(ctx, w.res.Record.Scope)
}

// lookAgain follows a failed request: it waits if that helps, then observes the object. Its
// error is final.
func (w *write) lookAgain(ctx context.Context, before sighting, cause error) (sighting, error) {
	w.forgetETag(ctx)
	c := classify(cause)
	switch c {
	case final:
		if errors.Is(cause, ErrUnsupported) {
			cause = w.refusal(ErrStoreUnsafe, nil, cause)
		}
		return before, cause
	case unknown:
		w.lost = cause
		w.settled = time.Time{}
		if t := w.terms(); t != nil && !before.uniqueETag && !before.date.IsZero() && before.exists {
			w.settled = before.date.Add(t.q())
		}
	}
	if c != moved {
		if err := w.pause(ctx, cause); err != nil {
			return before, w.blameDate(err)
		}
	}
	seen, err := w.observe(ctx)
	// A failed precondition on an unchanged object is not contention. The store contradicts
	// itself, so the retries are bounded.
	if err == nil && c == moved && seen.etag == before.etag {
		if err = w.pause(ctx, cause); err != nil && ctx.Err() == nil {
			if errors.Is(cause, ErrExpired) {
				return seen, w.blameDate(err)
			}
			return seen, w.refusal(ErrStoreUnsafe, nil, fmt.Errorf("it refuses a condition that holds: %w", err))
		}
	}
	return seen, err
}
