package engine_test

import (
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestClaimNeedsTheTokenOfAnOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.refusesAs(errorOf(g.Claim(e.Context(), engine.Token{}, nil)), engine.Refusal{
			Reason: engine.ErrMissingToken, URL: "this claim", Cures: []engine.Cure{{Kind: engine.CureTakeToken}},
		})
		shared := e.oldToken(3)
		res, err := g.Claim(e.Context(), shared, nil)
		e.refusesAs(err, engine.Refusal{Reason: engine.ErrScopeMismatch, URL: "scope many"})
		e.deeplyEqual(res, engine.Result{Record: *claimRecord(shared)})

		res, err = e.guard(&engine.Options{Root: "elsewhere"}).Claim(e.Context(), e.token(3), nil)
		e.is(err, engine.ErrScopeMismatch)
		e.deeplyEqual(res, engine.Result{Record: *claimRecord(e.token(3))})
	})
}

func TestOwnersTokenIsRefusedAtASharedFence(t *testing.T) {
	withoutScopes(t, "before and after it was left", func(e *exclusiveFixture) {
		_, err := e.guard(nil).MakeWorkers(e.Context(), "many", engine.WorkersOptions{Issuer: jobIssuerID, Owns: []string{memHome + "out/"}})
		e.is(err, nil)
		err = e.claimScope("many", 3)
		e.is(err, engine.ErrForWorkers)
		e.refusesAs(err, engine.Refusal{Reason: engine.ErrScopeMismatch, URL: "scope many"})
		e.leave("many")
		e.is(e.claimScope("many", 3), engine.ErrIssuerRefuses)
	})
}

func TestClaimTakesAPermitOnlyIfAsked(t *testing.T) {
	for withPermit, fence := range map[bool]string{false: "token 1", true: "token 1, me until 30s"} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			p := e.permitProcess(engine.Options{})
			e.is(errorOf(p.g.Claim(e.Context(), e.token(1), &engine.ClaimOptions{WithPermit: withPermit})), nil)
			p.sent("0s read swap")
			e.fenceLists(fence)
		})
	}
}

// A Guard that has seen the fence reads it with one request, and does not take its loss for a scope without an owner.
func TestClaimedReadsTheFenceEveryTime(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		claimed := func(scope string, want *engine.Record) {
			e.Helper()
			got, err := g.Claimed(e.Context(), scope)
			e.is(err, nil)
			e.deeplyEqual(got, want)
		}
		claimed("unused", nil)
		e.asksFence(2, func() { claimed("job", nil) })
		e.is(e.claimScope("job", 4), nil)
		e.asksFence(1, func() { claimed("job", claimRecord(e.token(4))) })

		e.store.Remove(jobFenceKey)
		e.is(errorOf(g.Claimed(e.Context(), "job")), engine.ErrFenceLost)
		e.store.Before = always("head", engine.ErrDenied)
		e.is(errorOf(g.Claimed(e.Context(), "unused")), engine.ErrDenied)
	})
}

// A repair needs the contents of a fence of which only the dates are wrong.
func TestMisdatedFenceComesWithItsRefusal(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(e.claimScope("job", 4), nil)
		time.Sleep(time.Hour)
		e.editFence(func(map[string]any) {})
		err := e.claimScope("job", 5)
		e.refusedAtFence(err, brokenJobFence(engine.ErrCorruptRecord, "was restored or copied"))
		misdated, ok := errors.AsType[engine.MisdatedFence](err)
		if !ok || misdated.Fence.URL != jobFenceURL || misdated.Fence.Number != 4 || misdated.Error() != engine.ErrBrokenFence.Error() {
			e.Fatalf("got %#v", misdated)
		}
		e.plantDamagedScope("job")
		e.deeplyEqual(errors.As(e.claimScope("job", 5), &misdated), false)
	})
}
