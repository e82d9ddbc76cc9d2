package scope

import (
	"cmp"
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// readOwners reads the list of owners under h, and compares it with the fence that st has. An owner that only
// deleted, or found nothing to do, has left its number nowhere else. readOwners returns the highest number that the
// two show, nil if there is none.
func (in *inspection) readOwners(ctx context.Context, st *ScopeStatus, h home, scopeHome string) *engine.Record {
	g := in.reader(h)
	claim := st.Fence.Claim
	var owners []engine.Owner
	var err error
	if claim != nil {
		st.History, err = g.History(ctx, "", st.Scope)
		owners = st.Owners
		noteUnlistedOwner(st.Runs, claim)
	} else { // the list is only evidence, which a role need not be allowed to read
		owners, err = ReadOwners(ctx, g, "", st.Scope)
		err = unlessDenied(err)
	}
	st.note(err)
	if len(owners) == 0 {
		return claim
	}
	last := lastOwner(owners, cmp.Or(st.Fence.Issuer, owners[0].Issuer), st.Scope)
	if last == nil || (claim != nil && claim.Number >= last.Number) {
		return claim
	}
	// Nobody can write in an unconverted scope, so its fence matters only if the scope was left.
	if st.Fence.Issuer == (engine.IssuerID{}) || len(st.Problems) > 0 || (st.Fence.Exclusive == nil && !engine.IsLeft(last)) {
		return last
	}
	// That owner may have claimed the scope since the fence was read.
	now, err := in.reader(h).ScopeState(ctx, scopeHome, st.Scope)
	st.note(err)
	if err == nil && (now.Claim == nil || now.Claim.Number < last.Number) {
		st.note(restoredFence(now, last, g.Home()))
	}
	return last
}

// noteUnlistedOwner marks an unfinished run as replaced if the fence has a newer claim, whose owner is not in the list.
func noteUnlistedOwner(runs []engine.Run, claim *engine.Record) {
	if len(runs) > 0 && runs[0].Outcome == engine.RunUnfinished && runs[0].Owner.Issuer == claim.Issuer && runs[0].Owner.Number < claim.Number {
		runs[0].Outcome = engine.RunReplaced
	}
}

// lastOwner returns the highest claim with this issuer id in the list of owners of a scope, or nil.
func lastOwner(owners []engine.Owner, id engine.IssuerID, name string) (last *engine.Record) {
	for _, o := range owners {
		if o.Issuer == id && (last == nil || o.Number > last.Number) {
			last = &engine.Record{Issuer: id, Scope: name, Number: o.Number, Sequence: 1, State: engine.Live}
		}
	}
	return last
}

// restoredFence returns the problem of a fence under root that is below last, a claim in its list of owners.
func restoredFence(fence engine.ScopeState, last *engine.Record, root string) error {
	const restored = ", so an older fence was restored, and admits stale tokens"
	r := &engine.Refusal{
		Reason: engine.ErrFenceLost, URL: fence.URL,
		Detail: "its list of owners shows that token " + last.Issuer.Label(last.Number) + " has claimed the scope" + restored,
	}
	if engine.IsLeft(last) {
		r.Detail = "its list of owners shows that the scope was left" + restored + "; leave the scope again"
	} else {
		r.Cures = []engine.Cure{{Kind: engine.CureRebuildFence, Scope: last.Scope, Root: root, Issuer: last.Issuer, Fence: last.Fence()}}
	}
	return r
}
