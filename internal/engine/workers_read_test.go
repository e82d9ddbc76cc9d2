package engine_test

import (
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestKeyIsBlockedUntilItsLastAttemptIsDead(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		blocked := func(now, want time.Time) {
			e.Helper()
			until, err := s.BlockedUntil(e.Context(), outputKey, now)
			e.deeplyEqual([]any{until, err}, []any{want, nil})
		}
		blocked(time.Time{}, time.Time{})
		e.plantAttempts("v", attemptText(10, "absent"), attemptText(20, md5Text("A")))
		blocked(fakeDate(20), fakeDate(21))
		blocked(fakeDate(21), time.Time{})
	})
}

func TestReadersRefuseADamagedItem(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		e.plantAttempts("v", attemptText(10, "absent"), "damaged")
		want := engine.Refusal{Reason: engine.ErrCorruptRecord, Key: outputKey, URL: outputURL}
		until, err := s.BlockedUntil(e.Context(), outputKey, fakeDate(0))
		e.refusedWhole(err, want)
		e.deeplyEqual(until, time.Time{})

		e.table.Plant(outputItem, engine.ItemAttributes{"version": "v", "deleted": "damaged"})
		e.refusedWhole(errorOf(s.LastDelete(e.Context(), outputKey)), want)
		e.sentOf("head", 0)
	})
}

// The HEAD is dated at second 3.
func TestMarkStandsInForAMissingObject(t *testing.T) {
	type arrange = func(*workersFixture, engine.ItemAttributes)
	with := func(name, value string) arrange {
		return func(_ *workersFixture, item engine.ItemAttributes) { item[name] = value }
	}
	failingAt := func(op string, intercepts ...intercept) arrange {
		return func(e *workersFixture, _ engine.ItemAttributes) { e.next(op, intercepts...) }
	}
	denied := failing(engine.ErrDenied)
	for name, c := range map[string]struct {
		arrange arrange
		counts  bool
		err     error
	}{
		"a create is dead":      {with("open_a", attemptText(2, "absent")), true, nil},
		"a create is live":      {with("open_a", attemptText(3, "absent")), false, nil},
		"a replacement is live": {with("open_a", attemptText(9, md5Text("A"))), true, nil},
		"no mark":               {func(_ *workersFixture, item engine.ItemAttributes) { delete(item, "deleted") }, false, nil},
		"the first read fails":  {failingAt("item", denied), false, engine.ErrDenied},
		"the HEAD fails":        {failingAt("head", denied), false, engine.ErrDenied},
		"the second read fails": {failingAt("item", nil, denied), false, engine.ErrDenied},
		"the item is damaged meanwhile": {func(e *workersFixture, item engine.ItemAttributes) {
			e.next("head", precededBy(func() { item["open_a"] = "damaged" }))
		}, false, engine.ErrCorruptRecord},
		"a restored table": {func(e *workersFixture, _ engine.ItemAttributes) { e.table.Refusal = engine.ErrIssuerRefuses }, false, engine.ErrIssuerRefuses},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				s := e.openScope()
				mark := e.record(2, engine.Deleted)
				item := engine.ItemAttributes{"version": "v", "deleted": mark.String()}
				c.arrange(e, item)
				e.table.Plant(outputItem, item)

				var want *engine.Deletion
				if c.counts {
					want = &engine.Deletion{Record: mark, At: fakeDate(3)}
				}
				got, err := s.LastDelete(e.Context(), outputKey)
				e.is(err, c.err)
				e.deeplyEqual(got, want)
			})
		})
	}
}

// In a URL scope, the same key in another bucket has the same item.
func TestMarkIsNotForTheSameKeyInAnotherBucket(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, noObject, engine.Removed)
		s, err := engine.New(farBucket{punctualStore()}, &engine.Options{RootStore: e.store}).JoinWorkers(e.table, e.storedFence())
		e.is(err, nil)
		got, err := s.LastDelete(e.Context(), outputKey)
		e.is(err, nil)
		e.deeplyEqual(got, (*engine.Deletion)(nil))
	})
}
