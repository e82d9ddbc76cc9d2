package engine_test

import (
	"math"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestLeaveRecordsItsOwnerOnce(t *testing.T) {
	for _, rebuilt := range []bool{false, true} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			if rebuilt { // that ends the scope, and records no owner
				e.is(errorOf(e.guard(nil).RebuildFence(e.Context(), e.token(math.MaxInt64), nil)), nil)
			}
			requests := e.sortedRequests(engine.ScopeKey("", "claims", "job"), func() {
				e.is(errorOf(e.as("ann").Leave(e.Context(), "", "job", jobIssuerID)), nil)
			})
			e.deeplyEqual(requests, []string{"get", "put"})
			e.deeplyEqual(e.owners("job")[0].Number, int64(math.MaxInt64))
		})
	}
}

// withNumberedJob runs f with the numbered scope "job", whose owner is run 7.
func withNumberedJob(t *testing.T, f func(e *workersFixture, leave func() error)) {
	withoutWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.guard(nil).MakeNumbered(e.Context(), "job", workersURL)), nil)
		e.is(e.claimBuild(e.Context(), e.guard(nil), "job", 7), nil)
		f(e, func() error { return errorOf(e.guard(nil).Leave(e.Context(), "", "job", engine.NumberedIssuer())) })
	})
}

func TestNumberedScopeStaysUnlessItsLastNumberIsRecorded(t *testing.T) {
	withNumberedJob(t, func(e *workersFixture, leave func() error) {
		e.denyUnder("put", engine.ScopeKey("", "claims", "job"))
		e.is(leave(), engine.ErrDenied)
		e.deeplyEqual(engine.IsLeft(e.fence().Claim()), false)
	})
}

func TestLeaveJoinsARivalThatHasNamedItself(t *testing.T) {
	withNumberedJob(t, func(e *workersFixture, leave func() error) {
		e.aheadOfFirst("put", jobFenceKey, func() {
			e.editFence(func(fields map[string]any) { fields["token"], fields["claimant"] = int64(math.MaxInt64), "rival" })
		})
		e.is(leave(), nil)
	})
}
