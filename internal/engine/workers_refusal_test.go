package engine_test

import (
	"math"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestRefusalOfALeftScopeNamesTheWrite(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(e.end(), nil)
		e.refusedWhole(e.write(1, "A"), engine.Refusal{
			Reason: engine.ErrStale, Key: outputKey, URL: outputURL, Offered: e.record(1, engine.Live), Claim: floorRecord(jobIssuerID, math.MaxInt64),
		})
	})
}

// A shared scope can't adopt, so its refusal does not suggest that.
func TestWorkerMeetsTheMarkOfAnotherCounter(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		held := e.record(1, engine.Deleted)
		held.Issuer = engine.IssuerID{2}
		e.table.Plant(outputItem, engine.ItemAttributes{"version": "a", "deleted": held.String()})
		e.refusedWhole(e.write(2, "A"), engine.Refusal{
			Reason: engine.ErrIssuerMismatch, Key: outputKey, URL: outputURL, Offered: e.record(2, engine.Live), Held: &held,
			Detail: "if nothing writes in that scope any more",
		})
	})
}

// A Guard that has joined a scope has not read its fence yet. The read beside its HEAD may fail.
func TestJoinedWorkerReadsTheFence(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.g.JoinWorkers(e.table, e.storedFence())), nil)
		e.is(e.repair(100), nil)
		e.next("read", failing(engine.ErrDenied))
		e.is(e.write(99, "A"), engine.ErrStale)
	})
}

// However recent a read of a fence in repair is, the next write reads the fence again.
func TestWorkerSeesTheEndOfARepairImmediately(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.g.JoinWorkers(e.table, e.storedFence())), nil)
		e.next("change", nil, failing(engine.ErrDenied))
		e.is(e.repair(100), engine.ErrDenied)
		e.is(e.write(99, "A"), engine.ErrFenceLost)

		e.is(e.repair(100), nil)
		e.is(e.write(99, "A"), engine.ErrStale)
	})
}
