package scope

// This file recognises unconverted scopes for a status.

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// Unconverted reports whether the scope's fence, or else its counter, is that of an unconverted scope. It may have been left.
func (st *ScopeStatus) Unconverted() bool {
	if _, ofURL := Bucket(st.Scope); ofURL || st.Scope == engine.ProfileScope || st.Fence.Exclusive != nil {
		return false
	}
	if c := st.Counter; c != nil {
		return c.Home == "" && !c.Shared
	}
	return st.Fence.Issuer != engine.IssuerID{}
}

// noteUnconverted reports an unconverted scope, unless it needs a repair first. A counter alone is no problem unless its scope
// is selected. That scope may write to another bucket, or have been left under another root, which its counter does not record.
func (in *inspection) noteUnconverted(st *ScopeStatus) {
	isHere := in.Scope != "" || st.Fence.Issuer != engine.IssuerID{} || in.traces[st.Scope] != traces{}
	if isHere && st.Unconverted() && len(st.Problems) == 0 && !engine.IsLeft(st.Fence.Claim) {
		st.note(engine.Unconverted(st.Scope, st.Fence.Issuer))
	}
}

// OnlyAtIssuer reports whether the scope is unconverted, and nothing of it was found but an intact counter.
func (st *ScopeStatus) OnlyAtIssuer() bool {
	return st.Unconverted() && len(st.Problems) == 0 && !engine.IsLeft(st.Fence.Claim)
}

// onlyUnconverted reports whether the scope has no other problem than that it is unconverted.
func (st *ScopeStatus) onlyUnconverted() bool {
	return len(st.Problems) == 1 && errors.Is(st.Problems[0], engine.ErrUnconverted)
}

var (
	// partition matches the scope of a log's partition, such as orders/3. Its numbers may be offsets, and
	// it then never has a fence or a counter.
	partition = regexp.MustCompile(`/[0-9]+$`)
	plainETag = regexp.MustCompile(`^"?[0-9a-f]{32}"?$`)
)

// seemsConverted reports whether the object of t, which may be nil, seems to be from a scope that has had prefixes and a fence.
// fenced says whether the root has any fence.
func (in *inspection) seemsConverted(ctx context.Context, t *engine.Trace, fenced bool) bool {
	if t == nil {
		return false
	}
	info, _ := in.root.Stat(ctx, strings.TrimPrefix(t.URL, in.root.Store().URL(""))) // after an error, the zero Info gives no evidence
	switch {
	case info.Metadata[rules.RecentKey] != "", tombstone.Is(info.Record):
		return false
	case plainETag.MatchString(info.ETag): // an unconverted scope gave such an object a ledger
		return true
	}
	return fenced && !partition.MatchString(t.Scope)
}
