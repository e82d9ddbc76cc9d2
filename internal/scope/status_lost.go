package scope

import (
	"context"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// A fence record of a scope that has neither a fence nor a counter here may show that both were lost.
// But the object may also be a copy, or be from a shared scope that never needed a fence.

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

var (
	// partition matches the scope of a log's partition, such as orders/3. Its numbers may be offsets, and
	// it then never has a fence or a counter.
	partition = regexp.MustCompile(`/[0-9]+$`)
	plainETag = regexp.MustCompile(`^"?[0-9a-f]{32}"?$`)
)

// seemsExclusive reports whether the object of t, which may be nil, seems to be from an exclusive scope.
// fenced says whether the root has any fence.
func (in *inspection) seemsExclusive(ctx context.Context, t *engine.Trace, fenced bool) bool {
	if t == nil {
		return false
	}
	info, _ := in.root.Stat(ctx, strings.TrimPrefix(t.URL, in.root.Store().URL(""))) // after an error, the zero Info gives no evidence
	switch {
	case info.Metadata[rules.RecentKey] != "", tombstone.Is(info.Record):
		return false
	case plainETag.MatchString(info.ETag): // a shared scope gives such an object a ledger
		return true
	}
	return fenced && !partition.MatchString(t.Scope)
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
