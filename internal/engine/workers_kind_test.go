package engine_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestSharedScopeCannotGetAnOwner(t *testing.T) {
	for scope, title := range map[string]string{workersScope: workersURL, "many": "scope many"} {
		withoutWorkers(t, func(e *workersFixture) {
			e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), scope, sharingFolders("out/"))), nil)
			puts := e.store.Puts
			rebuild := func(n int64) error {
				return errorOf(e.guard(nil).RebuildFence(e.Context(), e.scopeToken(jobIssuerID, scope, n, memHome), nil))
			}
			for _, err := range []error{e.makeScope(scope, "out/"), rebuild(5), rebuild(math.MaxInt64)} {
				e.refusedWhole(err, engine.Refusal{Reason: engine.ErrScopeMismatch, URL: title, Detail: "workers share its scope"})
			}
			e.deeplyEqual(e.store.Puts, puts)
		})
	}
}

func TestExclusiveScopeCannotGetWorkers(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.plantScope("many", 3, "out/")
		owns := sharingFolders("out/").Owns
		repair := func() error {
			return errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{Owns: owns}))
		}
		end := func() error { return errorOf(e.guard(nil).EndWorkers(e.Context(), memHome, "many", jobIssuerID, owns)) }
		for _, err := range []error{errorOf(e.convertMany(0, nil)), repair(), end()} {
			e.refusedWhole(err, engine.Refusal{Reason: engine.ErrScopeMismatch, URL: workersURL, Detail: "it is a job's scope"})
		}
		e.deeplyEqual(e.store.Puts, 0)

		e.leave("many")
		e.is(repair(), engine.ErrIssuerRefuses)
		e.is(end(), nil)
	})
}

func TestLostFenceOfASharedScopeNeedsItsPrefixes(t *testing.T) {
	var tooMany []string
	for i := range 101 {
		tooMany = append(tooMany, fmt.Sprint("s3://mem/", i))
	}
	for says, owns := range map[string][]string{"name them": nil, "at most 100 prefixes": tooMany} {
		withoutWorkers(t, func(e *workersFixture) {
			for _, err := range []error{
				errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{Owns: owns})),
				errorOf(e.guard(nil).EndWorkers(e.Context(), memHome, "many", jobIssuerID, owns)),
			} {
				e.is(err, engine.ErrInvalid)
				e.says(err, says)
			}
			e.deeplyEqual(e.store.Puts, 0)
		})
	}
}
