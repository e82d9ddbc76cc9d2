package scope

// This file finds the named scopes that have a counter at the issuer, but no fence under the root. Only a Scan can list the
// counters of a table, and it also reads the items of every worker's keys and events. So the status of a URL asks a table
// for the scopes that the bucket names, and scans it only if that may miss one.

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// coverage is what the scopes that were read so far show of the selected URL.
type coverage struct {
	// found is set if a scope there has not been left, and owned if one owns all of the URL, which rules out others.
	found, owned bool
	// unsure is set if a sign or a counter could not be read.
	unsure bool
}

// note adds a scope that belongs to the URL folder.
func (c *coverage) note(st ScopeStatus, folder string) {
	if st.Scope == "" || engine.IsLeft(st.Fence.Claim) {
		return
	}
	c.found = true
	c.owned = c.owned || (st.Fence.Exclusive != nil && st.Fence.Exclusive.Covers(folder))
}

// mustList reports whether the issuer's counters must be listed, whichever scopes the bucket names.
func (in *inspection) mustList() bool {
	switch {
	case in.root == nil, issuer.TableOf(in.Issuer) == nil:
		return true
	case in.covered.owned:
		return false
	}
	return in.selectsAll() || !in.sampled || in.covered.unsure
}

// namedCounters yields the scopes that have a counter in the table, among those with a trace or a sign for the selected
// URL, and [engine.ProfileScope]. It skips those in seen.
func (in *inspection) namedCounters(ctx context.Context, seen map[string]bool) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if in.mustList() {
			return
		}
		names := append(slices.Collect(maps.Keys(in.traces)), engine.ProfileScope)
		for f, err := range in.root.OverlappingElsewhere(ctx, in.folder) {
			if err != nil {
				in.covered.unsure = true
				break
			}
			names = append(names, f.Scope)
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if _, ofURL := scopename.Bucket(name); ofURL || seen[name] {
				continue
			}
			switch _, _, err := in.Issuer.Peek(ctx, name); {
			case errors.Is(err, engine.ErrNoCounter):
			case err != nil && !errors.Is(err, engine.ErrIssuerRefuses): // a damaged counter exists
				in.covered.unsure = true
			case !yield(name, nil):
				return
			}
		}
	}
}

// listedCounters yields all scopes that have a counter at the issuer, unless the bucket has shown those of the selected
// URL. If it has shown none, a scope may have lost its fence before its first write. An alert fails then in any case.
func (in *inspection) listedCounters(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if in.Issuer != nil && (in.mustList() || (!in.covered.found && !in.ForAlert)) {
			in.Issuer.Scopes(ctx)(yield)
		}
	}
}
