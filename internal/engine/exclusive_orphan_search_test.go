package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestWorkerMeetsADerivedScope(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(*workersFixture)
		want    error
	}{
		"no fence": {func(*workersFixture) {}, nil},
		"a fence with its name may exist": {func(e *workersFixture) {
			e.denyUnder("head", engine.ScopeFenceKey("", derivedFromMany))
		}, engine.ErrScopeMismatch},
		"its parent was converted, and owns the key": {func(e *workersFixture) {
			apart, key := mems3.New(), engine.ScopeFenceKey("", "many")
			e.is(errorOf(engine.New(apart, nil).MakeWorkers(e.Context(), "many", sharingFolders("out/"))), nil)
			e.store.Overwrite(key, apart.Body(key), apart.Newest(key).Metadata)
		}, engine.ErrScopeMismatch},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.plantRecord(outputKey, derivedFromMany, 1000, engine.Live)
				c.arrange(e)
				e.is(e.write(1, "A"), c.want)
			})
		})
	}
}

func TestOwnerNeedsOnlyTheFencesThatConcernIt(t *testing.T) {
	asHeir(t, "a derived scope has ended with its parent", func(h *heir) {
		h.leave("many")
		h.denyUnder("head", engine.ScopeFenceKey("", derivedFromMany))
		h.meets(derivedFromMany, jobIssuerID, 5, nil)
	})
	asHeir(t, "a namesake has its sign at another prefix", func(h *heir) {
		h.other(h.as("cron"), "site", engine.NumberedIssuer(), memHome+"stage/")
		h.is(errorOf(h.underRoot("team/").MakeNumbered(h.ctx, "site", memHome+"logs/")), nil)
		h.denyUnder("head", "team/")
		h.meets("site", engine.NumberedIssuer(), 5, nil)
	})
}
