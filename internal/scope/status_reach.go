package scope

// This file decides which scopes belong to the selected URL, beyond what their names and prefixes show.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// unrelated reports whether st has no object in the sample of the selected URL, and is foreign, or is unconverted while a prefix is
// selected. An unconverted scope may have written anywhere, so one that is known to be broken is never unrelated.
func (in *inspection) unrelated(st ScopeStatus) bool {
	if _, ofURL := scopename.Bucket(st.Scope); ofURL || st.Fence.Exclusive != nil || !in.sampled {
		return false
	}
	if (in.selectsAll() && !st.Foreign) || in.traces[st.Scope].highest != nil {
		return false
	}
	return len(st.Problems) == 0 || st.onlyUnconverted() || (st.Fence.Issuer != engine.IssuerID{} && onlyDenials(st.Problems))
}

// inspectItem reads a URL scope that has an item in the table. The status is zero if this store has no such scope. The
// item may belong to a bucket of another store, or to one whose state was removed.
func (in *inspection) inspectItem(ctx context.Context, l located) ScopeStatus {
	st, _ := in.inspect(ctx, l, false)
	switch {
	case slices.ContainsFunc(st.Problems, func(err error) bool { return errors.Is(err, engine.ErrNoBucket) }):
		return ScopeStatus{}
	case len(st.Problems) == 0 && st.Counter == nil && st.Fence.Claim == nil && st.Fence.Exclusive == nil:
		return ScopeStatus{}
	case len(st.Problems) > 0 && st.Fence.Exclusive == nil && onlyDenials(st.Problems):
		st.Problems = nil
		st.Foreign = true
	}
	return st
}

// checkStore returns the refusal of the selected bucket, unless the bucket has passed the store test. The writers of a
// scope under another root read the profile there, so such a scope needs no profile under the selected root.
func (in *inspection) checkStore(ctx context.Context) error {
	own := in.root.CheckStore(ctx, false)
	if !errors.Is(own, engine.ErrStoreUnsafe) {
		return own
	}
	verdict := own
	for f, err := range in.root.OverlappingElsewhere(ctx, in.folder) {
		if err != nil {
			return own
		}
		if engine.IsLeft(f.Claim()) {
			continue
		}
		g, _, err := in.open(ctx, in.URL, f.Home())
		if err != nil {
			return own
		}
		if verdict = g.CheckStore(ctx, false); verdict != nil {
			break
		}
	}
	return verdict
}

// underOtherRoots yields the scopes that own a part of the selected URL but have their fence under another root, except
// those whose fences are in shown. It does not read their counters.
func (in *inspection) underOtherRoots(ctx context.Context, shown map[string]bool, yield func(ScopeStatus, error) bool) {
	for f, err := range in.root.OverlappingElsewhere(ctx, in.folder) {
		if err != nil {
			yield(ScopeStatus{}, fmt.Errorf("the runs of scopes under other roots were not read: %w", err))
			return
		}
		if shown[f.URL] || engine.IsLeft(f.Claim()) {
			continue
		}
		shown[f.URL] = true
		st := ScopeStatus{Scope: f.Scope}
		in.readFence(ctx, &st, f.Home(), f.Home())
		if !yield(st, nil) {
			return
		}
	}
}
