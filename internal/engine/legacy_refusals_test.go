package engine_test

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestRefusalsAtAnUnconvertedFenceNameTheirCause(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.deeplyEqual(engine.Unconverted("many", jobIssuerID).URL, "scope many")

		e.store.Overwrite(unconvertedFenceKey, "{}", map[string]string{engine.RecordKey: "48"})
		err := errorOf(e.guard(nil).Claimed(e.Context(), "many"))
		e.says(err, "the fence of scope many was edited without s3fence")
		e.is(wantRefusal(e.T, err, engine.ErrCorruptRecord).Err, engine.ErrCorruptRecord)

		plantUnconverted(e.store, e.scopeToken(engine.IssuerID([]byte(scopename.Signpost)), "many", 1, ""))
		r := wantRefusal(e.T, errorOf(e.guard(nil).Claimed(e.Context(), "many")), engine.ErrMalformedToken)
		e.deeplyEqual([]string{r.Key, r.URL}, []string{unconvertedFenceKey, memHome + unconvertedFenceKey})
	})
}

// Such a scope can't be converted any more.
func TestUnconvertedNumberedScopeIsRefusedAsLeft(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		plantUnconverted(e.store, e.scopeToken(engine.NumberedIssuer(), "site", math.MaxInt64, ""))
		e.says(e.claimBuild(e.Context(), e.guard(nil), "site", 1), "was left")
	})
}

func TestSweepKeepsATombstoneThatItMayNotRemove(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(*workersFixture)
		want    error
	}{
		"the scope has got another counter": {func(e *workersFixture) {
			e.is(errorOf(e.guard(nil).RepairWorkers(e.Context(), e.scopeToken(otherID, "many", 1, ""), engine.WorkersRepair{})), nil)
			time.Sleep(time.Hour)
		}, nil},
		"no right to read":   {func(e *workersFixture) { e.next("head", denied) }, engine.ErrDenied},
		"no right to delete": {func(e *workersFixture) { e.next("send", denied) }, engine.ErrDenied},
		"the scope was left": {func(e *workersFixture) { e.leave("many") }, engine.ErrStale},
	} {
		t.Run(name, func(t *testing.T) {
			withNamedScope(t, 5, func(e *workersFixture) {
				time.Sleep(time.Hour)
				s, err := e.g.SharedScope(e.Context(), "many")
				e.is(err, nil)
				plantTombstone(e.store, e.oldToken(6), outputKey)
				c.arrange(e)
				before := e.store.Body(outputKey)
				removed, err := s.RemoveTombstone(e.Context(), outputKey)
				e.is(err, c.want)
				if r, ok := errors.AsType[*engine.Refusal](err); ok && r.Offered.Number >= r.Claim.Number {
					e.Errorf("the stale token is not below the claim: %v", err)
				}
				e.deeplyEqual([]any{removed, e.store.Body(outputKey)}, []any{false, before})
			})
		})
	}
}

func TestSweepRaisesAnOlderMark(t *testing.T) {
	sweeping(t, func(e *workersFixture, sweep func(string, bool)) {
		e.is(errorOf(e.g.Delete(e.Context(), e.oldToken(6), outputKey, &engine.DeleteOptions{Absent: true})), nil)
		plantTombstone(e.store, e.oldToken(8), outputKey)
		sweep(outputKey, true)
		e.is(e.putInMany(7, nil), engine.ErrStale)
	})
}
