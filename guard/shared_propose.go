package guard

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// An editError is the failure of an edit whose bytes a verdict needs.
type editError struct{ error }

// decideWithScopeFence decides with a fresh read of the scope fence. See [Guard.Claim] for the limitations.
func (w *sharedWrite) decideWithScopeFence(ctx context.Context, seen observation) (verdict, error) {
	o, v, err := w.propose(ctx, seen)
	if err != nil || w.spec.reserved {
		return v, err
	}
	if !v.wouldWrite() {
		return w.unlessLeft(ctx, v), nil
	}
	if seen.scopeFence, err = w.scopeFence(ctx); err != nil {
		return v, err
	}
	return decideShared(o, seen), nil
}

// scopeFence returns the claim that covers the write: that of its scope, or of a parent that was left.
func (w *sharedWrite) scopeFence(ctx context.Context) (*Record, error) {
	if parent := ParentScope(w.tok.scope); parent != "" {
		claim, err := w.g.cachedScopeFence(ctx, &w.call, parent)
		if err != nil {
			return nil, err
		}
		if IsLeft(claim) {
			left := *claim
			left.Issuer = w.tok.issuer // leaving the parent ends all derived scopes
			return &left, nil
		}
	}
	return w.g.cachedScopeFence(ctx, &w.call, w.res.Record.Scope)
}

// unlessLeft replaces a verdict of ErrFenceLost or ErrUnfenced with ErrStale if the scope was left.
// Writes and deletes that bypass s3fence are normal then, and adopting the object would not help.
func (w *sharedWrite) unlessLeft(ctx context.Context, v verdict) verdict {
	if v.reason != ErrFenceLost && v.reason != ErrUnfenced {
		return v
	}
	if claim, _ := w.scopeFence(ctx); IsLeft(claim) {
		return verdict{action: refuse, reason: ErrStale, scopeFence: claim}
	}
	return v
}

// propose returns the input to the write rule and its verdict. Whether the ETag could recur matters
// only if the key has had an object. The bucket's settings may say that it can't; they are read only
// if the write would otherwise need a second form, wait, or be refused.
func (w *sharedWrite) propose(ctx context.Context, seen observation) (proposal, verdict, error) {
	unique := w.spec.wants
	unique.record = w.res.Record
	unique.accepted = w.acceptsRepeatableETag()
	unique.bounds = w.bounds()
	unique.unprovenBounds = w.unprovenBounds()
	ifUnique := decideShared(unique, seen)
	if !ifUnique.followsObject() {
		return unique, ifUnique, nil
	}
	f := w.sender.form(w.write, seen)
	f.uniqueBytes = w.spec.uniqueBytes
	if w.g.etagFacts().kind(f) != ETagRepeatable {
		return unique, ifUnique, nil
	}
	o := unique
	o.repeatableETag = true
	if f.sse == "" && rules.IsKMS(w.g.etagFacts().sse) { // KMS was the default when last read
		if kind, err := w.etagKind(ctx, f); err != nil || kind != ETagRepeatable {
			return unique, ifUnique, err
		}
	}
	if o.bounds != nil && !w.opts.StrictETag && !rules.IsKMS(w.g.etagFacts().withDefaultSSE(f).sse) {
		var err error
		if o.forms, err = w.sender.candidateETags(ctx, w.write, seen); err != nil {
			return unique, ifUnique, err
		}
	}
	if err := w.addStamp(ctx, &o, seen); err != nil {
		return unique, ifUnique, err
	}
	v := decideShared(o, seen)
	if v.followsObject() && v.form == 0 {
		return o, v, nil
	}
	kind, err := w.etagKind(ctx, f)
	if err != nil || kind != ETagRepeatable {
		return unique, ifUnique, err
	}
	return o, v, nil
}
