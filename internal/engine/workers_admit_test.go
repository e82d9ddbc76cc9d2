package engine_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func floorRecord(id engine.IssuerID, n int64) *engine.Record {
	return &engine.Record{Issuer: id, Scope: workersScope, Number: n, Sequence: 1, State: engine.Live}
}

// Workers share one read of the fence for a second.
func TestWorkerReadsTheFenceBesideItsHead(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.openScope()
		e.next("read", arrivingAfter(time.Second))
		e.next("head", arrivingAfter(time.Second))
		e.takes(time.Second, time.Second, func() { e.is(e.write(1, "A"), nil) })
		e.sentOf("read", 1)

		time.Sleep(999 * time.Millisecond)
		e.is(e.write(2, "B"), nil)
		e.sentOf("read", 0)
		time.Sleep(time.Millisecond)
		e.is(e.write(3, "C"), nil)
		e.sentOf("read", 1)
	})
}

// Only the store's dates decide whether a read of the fence is recent enough.
func TestWorkerNeedsARecentFence(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.is(e.end(), nil)
		e.requests()

		e.store.Now = func() time.Time { return fakeDate(2) }
		e.is(e.write(2, "B"), nil)
		e.sentOf("read", 0)

		e.store.Now = func() time.Time { return fakeDate(3) }
		e.is(e.write(3, "C"), engine.ErrStale)
		e.holds(outputKey, "B")
	})
}

func TestWorkerCannotReadTheFence(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.openScope()
		e.next("read", failing(engine.ErrDenied), failing(engine.ErrDenied))
		e.is(e.write(1, "A"), engine.ErrDenied)
		e.sent("item head")

		e.next("read", failing(engine.ErrDenied), losingResponse)
		e.writes(1, "A", engine.Created)
	})
}

// A store without a quorum may return 404 for a fence that exists. That must not hide a repair.
func TestWorkerMeetsAHiddenFence(t *testing.T) {
	for hidden, want := range map[int]error{1: engine.ErrStale, 3: engine.ErrStale, 100: engine.ErrFenceLost} {
		withWorkers(t, func(e *workersFixture) {
			e.openScope()
			e.is(e.repair(5), nil)
			e.next("read", slices.Repeat([]intercept{failing(engine.ErrNotFound)}, hidden)...)
			e.is(e.write(4, "A"), want)
			e.holds(outputKey, noObject)
		})
	}
}

func TestWorkerRefusesABrokenFence(t *testing.T) {
	for name, damage := range map[string]func(e *workersFixture){
		"missing": func(e *workersFixture) { e.store.Remove(workersFenceKey) },
		"edited": func(e *workersFixture) {
			e.store.Overwrite(workersFenceKey, "{}", e.store.Newest(workersFenceKey).Metadata)
		},
		"restored": func(e *workersFixture) {
			e.store.Overwrite(workersFenceKey, e.store.Body(workersFenceKey), e.store.Newest(workersFenceKey).Metadata)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.writes(1, "A", engine.Created)
				time.Sleep(1000 * time.Second)
				damage(e)
				e.is(e.write(2, "B"), engine.ErrBrokenFence)
				e.is(e.write(2, noObject), engine.ErrBrokenFence)
				e.sentOf("swap", 0)
				e.writes(1, "A", engine.AlreadyApplied)

				e.is(e.repair(100), nil)
				time.Sleep((workersWait + 1) * time.Second)
				e.writes(100, "B", engine.Replaced)
			})
		})
	}
}

func TestWorkerAfterARepair(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(e.repair(100), nil)
		e.refusedWhole(e.write(99, "A"), engine.Refusal{
			Reason: engine.ErrStale, Key: outputKey, URL: outputURL, Offered: e.record(99, engine.Live), Claim: floorRecord(jobIssuerID, 100),
			Detail: "from before a repair",
		})

		time.Sleep(workersWait * time.Second)
		err := e.write(100, "A")
		e.refusedWhole(err, engine.Refusal{
			Reason: engine.ErrLeaseHeld, Key: outputKey, URL: outputURL, Offered: e.record(100, engine.Live), PossibleFrom: fakeDate(workersWait + 1),
			Detail: "has just been repaired",
		})
		e.says(err, "which is in 1s")
		time.Sleep(time.Second)
		e.writes(100, "A", engine.Created)

		// The old token is not merely superseded: its event must be handled with a new one.
		e.deeplyEqual(wantRefusal(e.T, e.write(99, "B"), engine.ErrStale).Claim, floorRecord(jobIssuerID, 100))
	})
}

func TestWorkerOfALeftScope(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(e.end(), nil)
		for _, id := range []engine.IssuerID{jobIssuerID, {2}} {
			tok, err := engine.NewToken(id, workersScope, 1)
			e.is(err, nil)
			r := wantRefusal(e.T, errorOf(e.g.Put(e.Context(), tok, outputKey, engine.Bytes(nil), nil)), engine.ErrStale)
			e.deeplyEqual([]any{r.Claim, r.Detail}, []any{floorRecord(jobIssuerID, math.MaxInt64), ""})
		}
	})
}

func TestWorkerOfAnotherCounter(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		o := sharingFolders("out/")
		o.Issuer = engine.IssuerID{2}
		e.is(errorOf(e.g.MakeWorkers(e.Context(), workersScope, o)), nil)
		e.refusedWhole(e.write(1, "A"), engine.Refusal{
			Reason: engine.ErrIssuerMismatch, Key: outputKey, URL: outputURL, Offered: e.record(1, engine.Live), Claim: floorRecord(o.Issuer, 1),
			Cures: []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: workersScope, Issuer: o.Issuer}},
		})
	})
}

func TestWorkerStaysUnderItsPrefix(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		for _, key := range []string{"k", "out", "output/k"} {
			res, err := e.g.Put(e.Context(), e.token(1), key, engine.Bytes(nil), nil)
			e.refusedWhole(err, engine.Refusal{Reason: engine.ErrScopeMismatch, Key: key, URL: res.URL, Offered: res.Record, Detail: "only the keys under " + workersURL})
			e.is(err, engine.ErrNotOwned)
		}
		e.sentOf("swap", 0)
	})
}

func TestWorkersAndJobsRefuseEachOther(t *testing.T) {
	ofJob := engine.Refusal{Reason: engine.ErrScopeMismatch, URL: workersURL, Detail: "it is a job's scope"}
	withoutWorkers(t, func(e *workersFixture) {
		e.is(e.makeScope(workersScope, "out/"), nil)
		e.is(e.claimScope(workersScope, 1), nil)
		e.is(e.write(1, "A"), engine.ErrMalformedToken)
		e.refusedWhole(errorOf(e.g.MakeWorkers(e.Context(), workersScope, sharingFolders("out/"))), ofJob)
		e.refusedWhole(e.repair(100), ofJob)
		e.refusedWhole(e.end(), ofJob)

		e.leave(workersScope)
		e.g = e.worker(engine.Options{})
		e.is(e.write(1, "A"), engine.ErrStale)
		e.is(e.repair(100), engine.ErrIssuerRefuses)
		e.is(e.end(), nil)
		e.deeplyEqual(e.storedFence().Workers, false)
	})
	withWorkers(t, func(e *workersFixture) {
		owner := e.scopeToken(jobIssuerID, workersScope, 5, "s3://mem/")
		for _, err := range []error{
			e.makeScope(workersScope, "out/"), e.claimScope(workersScope, 5), errorOf(e.g.RebuildFence(e.Context(), owner, nil)),
		} {
			r := wantRefusal(e.T, err, engine.ErrScopeMismatch)
			e.deeplyEqual([]any{r.URL, errors.Is(err, engine.ErrForWorkers)}, []any{workersURL, true})
			e.says(err, "it can have no owner")
		}
		e.deeplyEqual(e.storedFence().Number, int64(1))
	})
}

// The fence says nothing about a request that is already in flight.
func TestFenceRefusesAfterALostResponse(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", func(context.Context, func()) error {
			e.is(e.end(), nil)
			time.Sleep(31 * time.Second)
			return errNoAnswer
		})
		e.is(e.write(1, "A"), engine.ErrOutcomeUnknown)
	})
}
