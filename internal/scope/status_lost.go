package scope

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// A fence record of a scope that has neither a fence nor a counter here may show that both were lost.
// But the object may also be a copy, or be from an unconverted scope that never needed a fence.

// excuseIfLeft drops the problems of a scope without an intact fence, if its list of owners under the root at url
// shows that it was left. Such a scope needs no repair.
func (in *inspection) excuseIfLeft(ctx context.Context, st *ScopeStatus, url string) {
	if len(st.Problems) == 0 || st.Fence.Issuer != (engine.IssuerID{}) || url == "" {
		return
	}
	h, err := in.at(ctx, url)
	if err != nil {
		return
	}
	if claim, _ := RecordedLeave(ctx, in.reader(h), "", st.Scope); claim != nil { // after an error, the problems stay
		st.Fence.Claim = claim
		damaged := engine.ReasonOf(st.Problems[0]) == engine.ErrCorruptRecord // the fence is read first
		st.Problems = nil
		if damaged {
			st.note(strayFence(ctx, in.reader(h), st.Scope, st.Fence.URL))
		}
	}
}

// noteCopies marks the named scopes whose object is in a prefix of f, which may be nil.
func (in *inspection) noteCopies(f *engine.ExclusiveScope) {
	if f == nil || engine.IsLeft(f.Claim()) {
		return
	}
	for scope, t := range in.traces {
		_, ofURL := scopename.Bucket(scope)
		if !ofURL && t.owners == nil && scope != f.Scope && f.Covers(t.highest.URL) {
			in.copied[scope] = true
		}
	}
}

// generations has the newest known generation of each URL's scope, by [scopename.Lineage].
type generations map[string]int

func (g generations) note(scope string) {
	if lineage, n := scopename.Lineage(scope); n > g[lineage] {
		g[lineage] = n
	}
}

// superseded reports whether a later generation shows that scope was left, whatever became of its fence.
func (g generations) superseded(scope string) bool {
	lineage, n := scopename.Lineage(scope)
	return n < g[lineage]
}
