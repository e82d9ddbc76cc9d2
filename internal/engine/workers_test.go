package engine_test

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// unsettledWait is workersWait after a swap of the fence that may be applied as late as its time limit allows.
const unsettledWait = 165 + workersWait

var denied = failing(engine.ErrDenied)

func (e *workersFixture) make() error {
	return errorOf(e.worker(engine.Options{}).MakeWorkers(e.Context(), workersScope, sharingFolders("out/")))
}

// followedBy runs f between a request and its response.
func followedBy(f func()) intercept {
	return func(_ context.Context, apply func()) error {
		apply()
		f()
		return nil
	}
}

func TestMakeWorkers(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		o := sharingFolders("out/")
		o.DryRun = true
		f, err := e.g.MakeWorkers(e.Context(), workersScope, o)
		e.is(err, nil)
		e.deeplyEqual([]any{f.Workers, f.Number}, []any{true, int64(0)})
		e.sent("head")
		e.holds(workersFenceKey, noObject)

		f, err = e.g.MakeWorkers(e.Context(), workersScope, sharingFolders("out/"))
		e.is(err, nil)
		e.deeplyEqual([]any{f.Workers, f.Number, f.Quiet}, []any{true, int64(1), time.Time{}})
		e.sentOf("change", 2)
		if body := e.store.Body(workersFenceKey); !strings.Contains(body, `"token":9223372036854775806,"workers":1,`) {
			t.Errorf("the fence is %s", body)
		}

		e.is(e.make(), nil)
		e.sentOf("change", 0)
		e.is(e.repair(100), nil)
		e.is(e.make(), nil)
		e.fenceHas(100, workersWait)
		e.is(e.end(), nil)
		e.is(e.make(), engine.ErrIssuerRefuses)
	})
}

func TestMakeWorkersIsInterrupted(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.next("change", nil, denied)
		e.is(e.make(), engine.ErrDenied)
		e.refusedWhole(e.write(1, "A"), engine.Refusal{Reason: engine.ErrIssuerRefuses, Key: outputKey, URL: workersURL, Detail: "repeat the command that created it"})
		e.is(e.make(), nil)
		e.writes(1, "A", engine.Created)
	})
}

// Each swap of a creation, a repair and a leave may be lost, before or after it is applied.
func TestLostSwapsOfTheWorkersFence(t *testing.T) {
	for _, faults := range [][]intercept{{losingRequest}, {losingResponse}, {nil, losingRequest}, {nil, losingResponse}} {
		withoutWorkers(t, func(e *workersFixture) {
			e.next("change", faults...)
			e.is(e.make(), nil)
			e.deeplyEqual(e.storedFence().Number, int64(1))
			e.next("change", faults...)
			e.is(e.repair(100), nil)
			e.fenceHas(100, workersWait)
			time.Sleep(10 * time.Second)
			e.next("change", faults...)
			e.is(e.end(), nil)
			e.fenceHas(math.MaxInt64, 10+workersWait)
		})
	}
}

// Of two overlapping scopes that are created concurrently, at least one finds the other.
func TestMakeWorkersRacesAnOverlap(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.next("change", precededBy(func() { e.is(e.makeScope("job", "out/a/"), nil) }))
		e.is(e.make(), engine.ErrScopeMismatch)
		e.is(e.write(1, "A"), engine.ErrIssuerRefuses)
		e.is(e.make(), engine.ErrScopeMismatch)
		e.is(e.claimScope("job", 1), engine.ErrScopeMismatch)

		e.leave("job")
		e.is(e.make(), nil)
	})
	withoutWorkers(t, func(e *workersFixture) {
		e.next("change", nil, precededBy(func() { e.plantScope("job", 0, "out/a/") }))
		e.is(e.make(), nil)
		e.is(e.claimScope("job", 1), engine.ErrScopeMismatch)
	})
}

func TestMakeWorkersRacesItsOwnScope(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.next("change", nil, precededBy(func() { e.is(e.make(), nil) }))
		e.is(e.make(), nil)
		e.deeplyEqual(e.storedFence().Number, int64(1))
	})
	withoutWorkers(t, func(e *workersFixture) {
		e.next("change", nil, precededBy(func() { e.is(e.end(), nil) }))
		e.is(e.make(), engine.ErrIssuerRefuses)
		e.fenceHas(math.MaxInt64, workersWait)
	})
}

func TestRepairWorkers(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		f, err := e.g.RepairWorkers(e.Context(), e.token(100), engine.WorkersRepair{Owns: []string{workersURL}, DryRun: true})
		e.is(err, nil)
		e.deeplyEqual(f.Number, int64(1))
		e.sent("")

		// The wait counts from when the first swap was applied.
		e.next("change", arrivingAfter(20*time.Second), arrivingAfter(5*time.Second))
		f, err = e.g.RepairWorkers(e.Context(), e.token(100), engine.WorkersRepair{Owns: []string{workersURL}})
		e.is(err, nil)
		e.deeplyEqual([]any{f.Number, f.WaitsFor}, []any{int64(100), "its workers"})
		e.fenceHas(100, 20+workersWait)

		e.refusedWhole(e.repair(99), engine.Refusal{
			Reason: engine.ErrStale, Key: workersFenceKey, URL: "s3://mem/" + workersFenceKey, Claim: floorRecord(jobIssuerID, 100), Offered: *floorRecord(jobIssuerID, 99),
		})
		e.is(e.repair(100), nil)
		e.fenceHas(100, 25+workersWait)

		// The numbers of another counter can't be compared.
		other, err := engine.NewToken(engine.IssuerID{2}, workersScope, 5)
		e.is(err, nil)
		e.is(errorOf(e.worker(engine.Options{Profile: lockingStore}).RepairWorkers(e.Context(), other, engine.WorkersRepair{Owns: []string{workersURL}})), nil)
		e.fenceHas(5, 25+workersWait+600)
		e.deeplyEqual(e.storedFence().Issuer, other.Issuer())
	})
}

func TestRepairAndEndCheckTheirArguments(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.g.RepairWorkers(e.Context(), e.token(100), engine.WorkersRepair{Owns: []string{"s3://mem/"}})), engine.ErrInvalid)
		e.is(errorOf(e.g.EndWorkers(e.Context(), memHome, workersScope, jobIssuerID, []string{"out/"})), engine.ErrInvalid)
		e.next("read", denied, denied)
		e.is(e.repair(100), engine.ErrDenied)
		e.is(e.end(), engine.ErrDenied)
		e.sentOf("change", 0)

		// A scope that is leaving writes nowhere, so it may name a parent of its prefix.
		e.store.Remove(workersFenceKey)
		e.is(errorOf(e.g.EndWorkers(e.Context(), memHome, workersScope, jobIssuerID, []string{"s3://mem/"})), nil)
	})
}

func TestRepairIsInterrupted(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.next("change", denied)
		e.is(e.repair(100), engine.ErrDenied)
		e.sentOf("change", 1)

		e.next("change", nil, denied)
		e.is(e.repair(100), engine.ErrDenied)
		e.fenceHas(0, unsettledWait)
		time.Sleep(1000 * time.Second)

		want := engine.Refusal{
			Reason: engine.ErrFenceLost, URL: workersURL, Detail: "a repair of its scope is in progress, or was interrupted",
			Cures: []engine.Cure{{Kind: engine.CureRebuildFence, Scope: workersScope, URL: "s3://mem/" + workersFenceKey}},
		}
		e.refusedWhole(e.make(), want) // a floor of 1 would admit the earlier tokens
		want.Key = outputKey
		e.refusedWhole(e.write(100, "B"), want)
		e.is(e.write(100, "B"), engine.ErrBrokenFence)

		// The scope still owns its prefix.
		e.plantScope("job", 1, "out/a/")
		e.is(errorOf(e.g.RebuildFence(e.Context(), e.scopeToken(jobIssuerID, "job", 2, "s3://mem/"), nil)), engine.ErrScopeMismatch)
		e.leave("job")

		e.is(e.repair(100), nil)
		time.Sleep((workersWait + 1) * time.Second)
		e.writes(100, "B", engine.Replaced)
	})
}

// No worker is admitted unless a check for overlaps has passed after the fence was written.
func TestRepairRacesAnOverlap(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantScope("job", 1, "out/a/")
		e.is(errorOf(e.g.RepairWorkers(e.Context(), e.token(100), engine.WorkersRepair{Owns: []string{workersURL}, DryRun: true})), engine.ErrScopeMismatch)
		e.is(e.repair(100), engine.ErrScopeMismatch)
		e.sentOf("change", 0)
		e.is(e.end(), nil) // leaving resolves an overlap
	})
	withWorkers(t, func(e *workersFixture) {
		e.store.Remove(workersFenceKey)
		e.next("change", precededBy(func() { e.plantScope("job", 1, "out/a/") }))
		e.is(e.repair(100), engine.ErrScopeMismatch)
		e.fenceHas(0, unsettledWait)
	})
	withWorkers(t, func(e *workersFixture) {
		e.plantDamagedScope("elsewhere")
		e.is(e.repair(100), nil)
	})
}

// A job has checked for overlaps while the workers' fence was missing, and its first claim is still in flight.
func TestRepairRacesAFirstClaim(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.store.Remove(workersFenceKey)
		e.is(e.makeScope("job", "out/a/"), nil)
		e.aheadOfFirst("put", jobFenceKey, func() { e.is(e.repair(100), engine.ErrScopeMismatch) })
		e.is(e.claimScope("job", 1), nil)
		e.holds(workersFenceKey, noObject)
	})
	withWorkers(t, func(e *workersFixture) {
		e.store.Remove(workersFenceKey)
		e.next("change", precededBy(func() { e.is(e.makeScope("job", "out/a/"), nil) }))
		e.is(e.repair(100), engine.ErrScopeMismatch)
		e.fenceHas(0, unsettledWait)
	})
}

// Another process changes the fence between the two swaps of a repair.
func TestRepairRacesItsOwnScope(t *testing.T) {
	interrupted := func(e *workersFixture) {
		e.next("change", nil, denied)
		e.is(e.repair(100), engine.ErrDenied)
	}
	for _, tt := range []struct {
		name   string
		other  func(e *workersFixture)
		fails  bool
		number int64
		quiet  int
	}{
		{"the same repair", func(e *workersFixture) { e.is(e.repair(100), nil) }, false, 100, 10 + workersWait},
		{"a higher floor", func(e *workersFixture) { e.is(e.repair(200), nil) }, true, 200, 10 + workersWait},
		{"an interrupted repair", interrupted, true, 0, 10 + unsettledWait},
		{"leave", func(e *workersFixture) { e.is(e.end(), nil) }, true, math.MaxInt64, 10 + workersWait},
		{"leave, with the same quiet", func(e *workersFixture) {
			time.Sleep(155 * time.Second)
			e.is(e.end(), nil)
		}, true, math.MaxInt64, unsettledWait},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.next("change", followedBy(func() {
					time.Sleep(10 * time.Second)
					tt.other(e)
				}))
				if err := e.repair(100); tt.fails {
					e.says(err, "has changed meanwhile: repeat this")
				} else {
					e.is(err, nil)
				}
				e.fenceHas(tt.number, tt.quiet)
			})
		})
	}
}

func TestRepairNeverRevivesALeftScope(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(e.end(), nil)
		e.is(e.repair(100), engine.ErrIssuerRefuses)

		e.is(errorOf(e.as("ann").Leave(e.Context(), "", workersScope, jobIssuerID)), nil)
		e.store.Remove(workersFenceKey)
		e.is(e.repair(100), engine.ErrIssuerRefuses) // by the list of owners
		e.holds(workersFenceKey, noObject)
	})
}

func TestEndWorkers(t *testing.T) {
	for name, damage := range map[string]func(e *workersFixture){
		"intact":  func(*workersFixture) {},
		"missing": func(e *workersFixture) { e.store.Remove(workersFenceKey) },
		"damaged": func(e *workersFixture) { e.plantDamagedScope(workersScope) },
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				damage(e)
				f, err := e.g.EndWorkers(e.Context(), memHome, workersScope, jobIssuerID, []string{workersURL})
				e.is(err, nil)
				e.deeplyEqual([]any{f.Issuer, f.Quiet}, []any{jobIssuerID, fakeDate(workersWait)})
				e.sent("change change")

				time.Sleep(10 * time.Second)
				e.is(e.end(), nil)
				e.sent("")
				e.fenceHas(math.MaxInt64, workersWait)
			})
		})
	}
}

func TestEndWorkersIsInterrupted(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("change", denied)
		e.is(errorOf(e.g.Leave(e.Context(), "", workersScope, jobIssuerID)), engine.ErrDenied)
		e.sent("change")

		e.next("change", nil, denied)
		e.is(e.end(), engine.ErrDenied)
		e.fenceHas(math.MaxInt64, unsettledWait)
		e.deeplyEqual(e.storedFence().WaitsFor, "its workers")
		e.takes((unsettledWait+1)*time.Second, (unsettledWait+1)*time.Second, func() { e.leave(workersScope) })
	})
}

func TestLeaveWaitsForWorkers(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		_, err := e.worker(engine.Options{NoWait: true}).Leave(e.Context(), "", workersScope, jobIssuerID)
		e.deeplyEqual(wantRefusal(e.T, err, engine.ErrLeaseHeld).PossibleFrom, fakeDate(workersWait+1))
		e.says(err, "requests of its workers may still be in flight")
		e.is(e.makeScope("job", "out/"), engine.ErrScopeMismatch)
		e.is(errorOf(e.g.Leave(e.within(time.Second), "", workersScope, jobIssuerID)), context.DeadlineExceeded)

		e.next("read", nil, nil, denied)
		e.takes(30*time.Second, 30*time.Second, func() { e.is(errorOf(e.g.Leave(e.Context(), "", workersScope, jobIssuerID)), engine.ErrDenied) })

		e.is(errorOf(e.g.Leave(e.Context(), "", workersScope, jobIssuerID)), nil)
		e.deeplyEqual(fakeClock(time.Now()), fakeClock(fakeDate(workersWait+1)))
		e.is(e.makeScope("job", "out/"), nil)
	})
}

func TestRemoveItems(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, noObject, engine.Removed)
		items := map[engine.ItemKey]engine.ItemAttributes{
			itemKeyFor(jobIssuerID, "out/long"):     {"version": "a", "open_a": attemptText(900, "absent"), "open_b": attemptText(1000, "x"), "open_c": attemptText(950, "y")},
			itemKeyFor(jobIssuerID, "out/damaged"):  {"open_a": "?"},
			itemKeyFor(engine.IssuerID{2}, "out/k"): {"version": "a", "open_a": attemptText(2000, "*")},
		}
		for key, item := range items {
			e.table.Plant(key, item)
		}
		left := e.leave(workersScope)

		e.next("remove", precededBy(func() { e.deeplyEqual(fakeClock(time.Now()), "1001s") }))
		removed, err := left.RemoveItems(e.Context(), e.table)
		e.is(err, nil)
		e.deeplyEqual(removed, int64(3))
		e.sent("items items remove remove remove")
		for key := range items {
			item, _ := e.table.Stored(key)
			e.deeplyEqual(item != nil, key == itemKeyFor(engine.IssuerID{2}, "out/k"))
		}

		e.takes(0, 0, func() { removed, err = left.RemoveItems(e.Context(), e.table) })
		e.is(err, nil)
		e.deeplyEqual(removed, int64(0))
	})
}

func TestRemoveItemsFails(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		left := e.leave(workersScope)
		e.plantAttempts("a", attemptText(1000, "*"))
		fails := func(ctx context.Context, want error, sent string) {
			e.Helper()
			removed, err := left.RemoveItems(ctx, e.table)
			e.is(err, want)
			e.deeplyEqual(removed, int64(0))
			e.sent(sent)
		}
		e.next("items", denied)
		fails(e.Context(), engine.ErrDenied, "items")
		fails(e.within(time.Second), context.DeadlineExceeded, "items")
		e.denyUnder("get", workersFenceKey)
		fails(e.Context(), engine.ErrDenied, "items")
		e.store.SwapBefore(nil)
		e.next("items", nil, denied)
		fails(e.Context(), engine.ErrDenied, "items items")
		e.next("remove", losingResponse)
		fails(e.Context(), errNoAnswer, "items items remove")

		left = e.leave("many") // a named scope has no items
		fails(e.Context(), engine.ErrScopeMismatch, "items")
	})
}

func TestRemoveItemsConcurrently(t *testing.T) {
	for items, takes := range map[int]time.Duration{16: time.Second, 17: 2 * time.Second} {
		withWorkers(t, func(e *workersFixture) {
			for i := range items {
				e.table.Plant(itemKeyFor(jobIssuerID, strings.Repeat("k", i)), engine.ItemAttributes{"version": "a"})
			}
			left := e.leave(workersScope)
			e.next("remove", slices.Repeat([]intercept{arrivingAfter(time.Second)}, items)...)
			e.takes(takes, takes, func() { e.is(errorOf(left.RemoveItems(e.Context(), e.table)), nil) })
		})
	}
}
