package engine_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestOverlappingElsewhere(t *testing.T) {
	elsewhere := func(n *twoBucketFixture, root, prefix string) []string {
		return namesOrReasons(n.underRoot(root).OverlappingElsewhere(n.ctx, memHome+prefix), func(f *engine.ExclusiveScope) string { return f.Scope })
	}
	withTwoBuckets(t, "leaves out the Guard's own root", func(n *twoBucketFixture) {
		n.makeTeam()
		n.plantScope("near", 0, "out/b/")
		n.deeplyEqual(elsewhere(n, "", "out/"), []string{"team"})
		n.deeplyEqual(elsewhere(n, "team/", "out/"), []string{"near"})
		n.deeplyEqual(elsewhere(n, "", "other/"), []string(nil))
	})
	withTwoBuckets(t, "fails where it may not read", func(n *twoBucketFixture) {
		n.denyUnder("list", allSigns)
		var errs []error
		for _, err := range n.guard(nil).OverlappingElsewhere(n.ctx, memHome+"out/") {
			errs = append(errs, err)
		}
		n.deeplyEqual(len(errs), 1)
		n.says(errs[0], engine.ErrDenied, "look under s3://mem/.s3fence/ for other scopes")
	})
}

func TestRefusalOfAnOverlapCarriesTheOtherScope(t *testing.T) {
	withTwoBuckets(t, "under another root", func(n *twoBucketFixture) {
		n.makeTeam()
		err := n.makeNear(n.ctx, "out/")
		n.says(err, engine.ErrScopeMismatch, "it overlaps s3://mem/out/z/, which exclusive scope team owns, with its fence under s3://mem/team/;")
		overlap, ok := errors.AsType[engine.OverlapError](err)
		n.deeplyEqual(ok, true)
		n.deeplyEqual([]string{overlap.URL, overlap.Home, overlap.Other.Scope, overlap.Error()},
			[]string{memHome + "out/", memHome, "team", "scope team overlaps s3://mem/out/"})
	})
	withTwoBuckets(t, "named after a URL", func(n *twoBucketFixture) {
		n.plantScope(scopeOfFolder("out/"), 0, "out/")
		n.says(n.makeNear(n.ctx, "out/"), engine.ErrScopeMismatch, "it is a scope of its own;")
		n.says(n.makeNear(n.ctx, "out/a/"), engine.ErrScopeMismatch, "it overlaps s3://mem/out/, which is a scope of its own;")
	})
}

func TestNewScopeMustRuleOutAnOverlap(t *testing.T) {
	withoutScopes(t, "with a damaged fence under its root", func(e *exclusiveFixture) {
		e.plantDamagedScope("rival")
		e.is(e.makeScope("job", "out/"), engine.ErrCorruptRecord)
	})
}

func TestRebuildMustListTheSigns(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.denyUnder("list", allSigns)
		e.is(e.guard(nil).CheckRebuild(e.Context(), e.token(5), nil), engine.ErrDenied)
	})
}
