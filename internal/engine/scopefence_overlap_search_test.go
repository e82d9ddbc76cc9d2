package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestOverlappingScopesOfOtherRoots(t *testing.T) {
	withTwoBuckets(t, "come last, unless the caller stops or an error comes first", func(n *twoBucketFixture) {
		n.makeTeam()
		_, err := n.job().MakeExclusive(n.ctx, "job", owningFolders("out/a/"))
		n.is(err, nil)
		stopsWhenTold(n.exclusiveFixture, n.guard(nil).Overlapping(n.ctx, memHome+"out/"))
		n.plantScope("near", 0, "out/b/")
		n.deeplyEqual(n.overlappingOut(), []string{"near", "job", "team"})
		n.plantDamagedScope("other")
		n.deeplyEqual(n.overlappingOut(), []string{"near", "corrupt-record"})
	})
	withTwoBuckets(t, "cost one request under their root", func(n *twoBucketFixture) {
		n.makeTeam()
		requests := n.sortedRequests("team/", func() { n.deeplyEqual(n.overlappingOut(), []string{"team"}) })
		n.deeplyEqual(requests, []string{"get " + engine.ScopeFenceKey("", "team")})
	})
	withTwoBuckets(t, "a damaged fence at the top stops a new scope, and none that was made", func(n *twoBucketFixture) {
		n.plantDamagedScope("near")
		n.is(n.makeJob(n.ctx), engine.ErrCorruptRecord)
		n.blindly(farHome, func() { n.is(n.makeJob(n.ctx), nil) })
		n.is(n.claimJob(), nil)
	})
}

func TestSearchForRivalsGoesOn(t *testing.T) {
	const other = "which exclusive scope team owns"
	withTwoBuckets(t, "after fences that it may not list", func(n *twoBucketFixture) {
		n.makeTeam()
		n.denyUnder("list", allFences)
		n.says(n.makeJob(n.ctx), engine.ErrScopeMismatch, other)
	})
	withTwoBuckets(t, "after a bucket that is gone", func(n *twoBucketFixture) {
		n.makeTeam()
		n.store.Overwrite(farSign, farSignBody, nil)
		n.failFar(engine.ErrNoBucket)
		n.says(n.makeNear(n.ctx, "out/"), engine.ErrScopeMismatch, other)
	})
	withTwoBuckets(t, "after a bucket that a first claim can't open", func(n *twoBucketFixture) {
		n.makeTeam()
		n.store.Overwrite(farSign, farSignBody, nil)
		n.plantScope("near", 0, "out/")
		n.says(n.claimScope("near", 1), engine.ErrScopeMismatch, other)
	})
}

func TestRefusalForARivalSaysWhere(t *testing.T) {
	const ours = memHome + "out/a/"
	withTwoBuckets(t, "under the same root", func(n *twoBucketFixture) {
		n.plantScope("rival", 0, "out/")
		n.refusedWhole(n.makeNear(n.ctx, "out/a/"), engine.Refusal{Reason: engine.ErrScopeMismatch, URL: ours, Detail: "scope rival owns; use that scope"})
	})
	withTwoBuckets(t, "behind a sign", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		n.is(n.claimJob(), nil)
		n.far.Remove(jobFenceKey)
		n.refusedWhole(n.makeNear(n.ctx, "out/a/"), engine.Refusal{Reason: engine.ErrFenceLost, URL: ours, Detail: "has lost its fence"})
		n.failFar(engine.ErrDenied)
		n.refusedWhole(n.makeNear(n.ctx, "out/a/"), engine.Refusal{Reason: engine.ErrScopeMismatch, URL: ours, Detail: "its fence can't be read"})
	})
}

// A lookup skips what it may not read, but a rebuild could give a prefix a second owner.
func TestIncompleteSearch(t *testing.T) {
	withTwoBuckets(t, "the signs can't be listed", func(n *twoBucketFixture) {
		g := n.guard(nil)
		_, err := g.MakeExclusive(n.ctx, "job", owningFolders("out/"))
		n.is(err, nil)
		n.denyUnder("list", allSigns)
		n.deeplyEqual(n.scopesOverlapping(g, memHome+"other/"), []string(nil))
		n.is(n.claimScope("job", 1), nil)
		n.says(g.CheckRebuild(n.ctx, n.token(5), nil), engine.ErrDenied, "for other scopes")
	})
	withTwoBuckets(t, "a rebuild may not read the fence behind a sign", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		n.failFar(engine.ErrDenied)
		_, err := n.guard(nil).RebuildFence(n.ctx, n.scopeToken(jobIssuerID, "near", 5, memHome), owningFolders("out/").Owns)
		n.says(err, engine.ErrDenied, "for other scopes")
		_, err = n.store.Head(n.ctx, engine.ScopeFenceKey("", "near"), engine.HeadOptions{})
		n.is(err, engine.ErrNotFound)
	})
}

func TestOverlappingYieldsNoScopeWithAnError(t *testing.T) {
	withoutScopes(t, "when a listing fails after many", func(e *exclusiveFixture) {
		for i := range 20 {
			e.plantScope(fmt.Sprint(100+i), 0, "out/")
		}
		e.plantScope("team/job", 0, "out/")
		e.denyUnder("list", allFences+"team/")
		var scopes int
		var last error
		for f, err := range e.guard(nil).Overlapping(e.Context(), memHome+"out/") {
			if f != nil {
				scopes++
			}
			last = err
		}
		e.is(last, engine.ErrDenied)
		e.deeplyEqual(scopes, 20)
	})
}

// Token 5 rebuilds the lost fence of "job", and only its second search finds an overlap on out/.
func TestRebuiltScopeDoesNotWriteBesideItsRival(t *testing.T) {
	for name, c := range map[string]struct {
		number int64
		after  time.Duration
	}{
		"the rebuild's token": {5, 0}, "the next token": {6, 0}, "the next night": {6, 24 * time.Hour},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			e.plantScope("job", 0, "out/")
			warm := e.guard(nil) // it knows the fence from before the loss
			e.claimEnds(warm, 3, false, engine.Claimed)
			e.store.Remove(jobFenceKey)
			e.aheadOfFirst("put", jobFenceKey, func() { e.plantScope("rival", 1, "out/") })
			_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), owningFolders("out/").Owns)
			e.is(err, engine.ErrScopeMismatch)
			time.Sleep(c.after)
			e.putEnds(warm, c.number, "out/k", engine.ErrScopeMismatch)
			e.putEnds(e.guard(nil), c.number, "out/k", engine.ErrScopeMismatch)
			_, err = e.putAs(e.guard(nil), c.number, "out/k", engine.PutOptions{DryRun: true})
			e.is(err, engine.ErrScopeMismatch)
			e.putEnds(e.guard(nil), 4, "out/k", engine.ErrStale)
			e.leave("rival")
			e.putEnds(e.guard(nil), c.number, "out/k", nil)
		})
	}
	withoutScopes(t, "whatever it waits for, and it can be left", func(e *exclusiveFixture) {
		e.plantScope("job", 3, "out/")
		e.editFence(func(fields map[string]any) {
			fields["permits"] = []engine.Permit{{Holder: "uploader", Until: time.Now().Add(15 * time.Minute)}}
		})
		e.aheadOfFirst("put", jobFenceKey, func() { e.plantScope("rival", 1, "out/") })
		_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), nil)
		e.is(err, engine.ErrScopeMismatch)
		e.is(e.claimScope("job", 6), engine.ErrScopeMismatch)
		e.leave("job")
	})
	withoutScopes(t, "a rival without an owner does not count", func(e *exclusiveFixture) {
		e.plantScope("rival", 0, "out/")
		_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), owningFolders("out/").Owns)
		e.is(err, nil)
		e.is(e.claimScope("job", 6), nil)
	})
}

func TestFirstClaimLooksAtThePrefixesThatItClaims(t *testing.T) {
	withoutScopes(t, "one is added after its look", func(e *exclusiveFixture) {
		e.plantScope("job", 0, "out/")
		e.plantScope("rival", 1, "new/")
		e.aheadOfFirst("put", jobFenceKey, func() { e.plantScope("job", 0, "out/", "new/") })
		e.is(e.claimScope("job", 1), engine.ErrScopeMismatch)
	})
}
