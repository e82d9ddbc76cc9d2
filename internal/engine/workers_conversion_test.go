package engine_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// convertMany makes "many" a shared scope that owns out/.
func (e *workersFixture) convertMany(carried int64, beforeFloor func(context.Context) error) (*engine.ExclusiveScope, error) {
	o := sharingFolders("out/")
	o.Carried, o.BeforeFloor = carried, beforeFloor
	return e.guard(nil).MakeWorkers(e.Context(), "many", o)
}

func (e *workersFixture) fenceOfMany() *engine.ExclusiveScope {
	e.Helper()
	f, err := e.guard(nil).ExclusiveScope(e.Context(), memHome, "many")
	e.is(err, nil)
	return f
}

func TestConversionMakesTheHighestClaimTheFloor(t *testing.T) {
	for name, c := range map[string]struct{ claim, carried, floor int64 }{
		"that of the fence that it replaces": {7, 5, 7},
		"that of a fence elsewhere":          {3, 5, 5},
		"also if the caller knows of none":   {3, 0, 3},
		"also without an old fence":          {0, 5, 5},
		"or 1 if there was no claim":         {0, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withoutWorkers(t, func(e *workersFixture) {
				if c.claim > 0 {
					plantUnconverted(e.store, e.oldToken(c.claim))
				}
				e.plantRecord(outputKey, "many", 1, engine.Live) // it would show a new scope to have lost its fence
				for range 2 {
					e.is(errorOf(e.convertMany(c.carried, nil)), nil)
					f := e.fenceOfMany()
					e.deeplyEqual([]any{f.Workers, f.Number, f.Quiet, f.WaitsFor}, []any{true, c.floor, fakeDate(workersWait), "its writers from before the conversion"})
					e.deeplyEqual(e.sortedRequests(unconvertedFenceKey, func() { e.is(errorOf(e.convertMany(c.carried, nil)), nil) }), []string{"get"})
					time.Sleep(time.Minute)
				}
			})
		})
	}
}

func TestRepeatedConversionCarriesAHigherClaim(t *testing.T) {
	withNamedScope(t, 5, func(e *workersFixture) {
		time.Sleep(1000 * time.Second)
		e.is(errorOf(e.convertMany(6, nil)), nil)
		f := e.fenceOfMany()
		e.deeplyEqual([]any{f.Number, f.Quiet}, []any{int64(6), fakeDate(1000 + workersWait)})

		// A repair has ended the conversion.
		e.is(errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{})), nil)
		before := e.store.Body(unconvertedFenceKey)
		e.is(errorOf(e.convertMany(100, nil)), nil)
		e.deeplyEqual([]any{e.store.Body(unconvertedFenceKey), strings.Contains(before, "carried")}, []any{before, false})
	})
}

func TestInterruptedConversionRemembersItsClaim(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		fails := func(context.Context) error { return errNoAnswer }
		e.is(errorOf(e.convertMany(5, fails)), errNoAnswer)
		e.deeplyEqual(e.fenceOfMany().Number, int64(0))
		puts := e.store.Puts
		for _, carried := range []int64{5, 4} {
			e.is(errorOf(e.convertMany(carried, fails)), errNoAnswer)
		}
		e.deeplyEqual(e.store.Puts, puts)

		f, err := e.convertMany(0, nil)
		e.is(err, nil)
		e.deeplyEqual([]any{f.Number, f.Quiet}, []any{int64(5), fakeDate(workersWait)})
	})
}

func TestConversionWaitsFromTheEndOfBeforeFloor(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		f, err := e.convertMany(5, func(context.Context) error {
			e.deeplyEqual(e.fenceOfMany().Number, int64(0))
			time.Sleep(100 * time.Second)
			return nil
		})
		e.is(err, nil)
		e.deeplyEqual([]any{f.Number, f.Quiet}, []any{int64(5), fakeDate(100 + workersWait)})
	})
}

func TestConversionNeverRevivesALeftScope(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.plantOwnerList("many", math.MaxInt64)
		e.is(errorOf(e.convertMany(0, nil)), engine.ErrIssuerRefuses)
		e.is(errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{Owns: sharingFolders("out/").Owns})), engine.ErrIssuerRefuses)

		e.store.Remove(unconvertedFenceKey)
		for carried, want := range map[int64]error{0: engine.ErrFenceLost, 1: engine.ErrIssuerRefuses} {
			e.is(errorOf(e.convertMany(carried, nil)), want)
		}
		e.deeplyEqual(e.store.Puts, 0)
	})
	withoutWorkers(t, func(e *workersFixture) { // no list of owners shows it
		plantUnconverted(e.store, e.oldToken(math.MaxInt64))
		e.is(errorOf(e.convertMany(5, nil)), engine.ErrIssuerRefuses)
		e.is(errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{Owns: sharingFolders("out/").Owns})), engine.ErrIssuerRefuses)
		e.deeplyEqual(e.store.Puts, 0)
	})
}

// An earlier call has listed logs/ in the fence, and was interrupted.
func TestFirstFloorNeedsEveryPrefixToBeAlone(t *testing.T) {
	for name, c := range map[string]struct {
		rival func(*workersFixture)
		want  error
	}{
		"a rival without an owner": {func(e *workersFixture) { e.plantScope("job", 0, "logs/a/") }, engine.ErrScopeMismatch},
		"a damaged fence":          {func(e *workersFixture) { e.plantDamagedScope("job") }, engine.ErrCorruptRecord},
		// Its first claim will find the scope.
		"a rival that came after the check": {func(e *workersFixture) { e.plantScope("job", 0, "out/a/") }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withoutWorkers(t, func(e *workersFixture) {
				o := sharingFolders("logs/")
				o.BeforeFloor = func(context.Context) error { return errNoAnswer }
				e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), "many", o)), errNoAnswer)

				e.is(errorOf(e.convertMany(0, func(context.Context) error { c.rival(e); return nil })), c.want)
				e.deeplyEqual(e.fenceOfMany().Number > 0, c.want == nil)
			})
		})
	}
	// A scope that has a floor owns its prefixes, and a later claim must fence out the old tokens in any case.
	withoutWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), "many", sharingFolders("logs/", "out/"))), nil)
		e.plantScope("job", 0, "logs/a/")
		e.is(errorOf(e.convertMany(5, nil)), nil)
		e.deeplyEqual(e.fenceOfMany().Number, int64(5))
	})
}

func TestSharedScopeAfterALostFenceWaits(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		o := sharingFolders("out/")
		o.AfterLostFence = true
		f, err := e.guard(nil).MakeWorkers(e.Context(), "many", o)
		e.is(err, nil)
		e.deeplyEqual([]any{f.Quiet, f.WaitsFor}, []any{fakeDate(165), "a scope that has lost its fence"})
	})
}

func TestConvertedFenceAdmitsNobodyBeforeItsFloor(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		plantUnconverted(e.store, e.oldToken(7))
		e.is(errorOf(e.convertMany(7, func(context.Context) error { return errNoAnswer })), errNoAnswer)
		e.deeplyEqual(e.fenceOfMany().Number, int64(0))
	})
}

func TestConversionKeepsTheFenceOfAnotherCounter(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		plantUnconverted(e.store, e.scopeToken(otherID, "many", 7, ""))
		e.is(errorOf(e.convertMany(7, nil)), engine.ErrIssuerMismatch)
		e.is(e.makeScope("many", "out/"), engine.ErrIssuerMismatch)
		e.deeplyEqual(e.store.Puts, 0)
	})
}
