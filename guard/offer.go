package guard

import (
	"context"
	"errors"
)

// decideUnderClaim decides with a fresh reading of the scope fence. See [Guard.Claim] for the
// limitations.
func (w *write) decideUnderClaim(ctx context.Context, seen *sighting) (verdict, error) {
	if w.exclusive() {
		return w.decideExclusive(*seen), nil
	}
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
	if w.kind.internal || w.exclusive() {
		return func() {}
	}
	return w.g.claimAhead(ctx, w.res.Record.Scope)
}
