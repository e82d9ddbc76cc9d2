package engine_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestMayBeTombstone(t *testing.T) {
	m := mems3.New()
	plantTombstone(m, token(t, 6), "k")
	if n := int64(len(m.Body("k"))); !engine.MayBeTombstone(n) {
		t.Errorf("one has %d bytes", n)
	}
	for n, want := range map[int64]bool{-1: true, 0: false, 10: false, 4096: false} {
		if engine.MayBeTombstone(n) != want {
			t.Errorf("%d: %t", n, !want)
		}
	}
}

// A listing must look at every object that has the size of some tombstone, and at no other.
func TestSizesOfTheSmallestAndLargestTombstone(t *testing.T) {
	size := func(scope string, number, sequence int64) int64 {
		return int64(len(legacyText("s3fence_tombstone", engine.Record{Scope: scope, Number: number, Sequence: sequence})))
	}
	least, most := size("a", 1, 1), size(strings.Repeat("a", engine.MaxScope), math.MaxInt64, engine.MaxSequence)
	for n, want := range map[int64]bool{least - 1: false, least: true, most: true, most + 1: false} {
		if engine.MayBeTombstone(n) != want {
			t.Errorf("%d bytes: want %t, since tombstones have %d to %d", n, want, least, most)
		}
	}
}

// sweeping runs f after the conversion of the scope "many", whose old claim is 5. sweep removes the tombstone at a key.
func sweeping(t *testing.T, f func(e *workersFixture, sweep func(key string, want bool))) {
	withNamedScope(t, 5, func(e *workersFixture) {
		time.Sleep(time.Hour)
		s, err := e.g.SharedScope(e.Context(), "many")
		e.is(err, nil)
		f(e, func(key string, want bool) {
			e.Helper()
			before := e.store.Body(key)
			removed, err := s.RemoveTombstone(e.Context(), key)
			e.is(err, nil)
			e.deeplyEqual(removed, want)
			if want {
				e.holds(key, noObject)
			} else if before != "(absent)" && e.store.Body(key) == "(absent)" {
				e.Errorf("%s was deleted", key)
			}
		})
	})
}

func (e *workersFixture) putInMany(n int64, o *engine.PutOptions) error {
	return errorOf(e.g.Put(e.Context(), e.oldToken(n), outputKey, engine.Bytes([]byte("data")), o))
}

func TestTombstoneMovesIntoTheItem(t *testing.T) {
	for _, n := range []int64{2, 8} { // below the floor, and above it
		sweeping(t, func(e *workersFixture, sweep func(string, bool)) {
			held := plantTombstone(e.store, e.oldToken(n), outputKey)
			e.store.SetMetadata(outputKey, rules.PositionKey, "7")
			sweep(outputKey, true)
			sweep(outputKey, false)

			var shown map[string]string
			refusing := &engine.WriteHook{Allows: func(m map[string]string) bool { shown = m; return false }}
			e.is(e.putInMany(9, &engine.PutOptions{Hook: refusing}), engine.ErrStale)
			e.deeplyEqual(shown, map[string]string{engine.RecordKey: held.String(), rules.PositionKey: "7"})
			e.is(e.putInMany(7, nil), map[int64]error{8: engine.ErrStale}[n])
			e.is(e.putInMany(9, nil), nil)
		})
	}
}

func TestSweepNeverLowersAMark(t *testing.T) {
	sweeping(t, func(e *workersFixture, sweep func(string, bool)) {
		e.is(errorOf(e.g.Delete(e.Context(), e.oldToken(9), outputKey, &engine.DeleteOptions{Absent: true})), nil)
		for _, tok := range []engine.Token{e.oldToken(6), e.scopeToken(otherID, derivedFromMany, 1000, "")} {
			plantTombstone(e.store, tok, outputKey)
			sweep(outputKey, true)
			e.is(e.putInMany(8, nil), engine.ErrStale)
		}
		e.is(e.putInMany(10, nil), nil)
	})
}

func TestSweepRemovesOnlyTombstonesThatNobodyNeeds(t *testing.T) {
	sweeping(t, func(e *workersFixture, sweep func(string, bool)) {
		plantTombstone(e.store, e.oldToken(6), "outside")
		e.store.Overwrite("out/rewritten", "data", e.store.Newest("outside").Metadata)
		e.store.Overwrite("out/plain", "data", nil)
		e.plantRecord("out/live", "many", 6, engine.Live)
		running := e.scopeToken(otherID, "running", 1, "")
		plantUnconverted(e.store, running)
		plantTombstone(e.store, running, "out/running")
		for _, key := range []string{"outside", "out/rewritten", "out/plain", "out/live", "out/running", "out/missing"} {
			sweep(key, false)
		}

		plantTombstone(e.store, e.scopeToken(otherID, "ended", 1000, ""), outputKey)
		sweep(outputKey, true)
		e.is(e.putInMany(5, nil), nil)
	})
}

// A worker replaces the tombstone at each step of the sweep. Its object must stay, unless it waits for the sweep.
func TestSweepRacesAWorker(t *testing.T) {
	for head := range 2 {
		sweeping(t, func(e *workersFixture, sweep func(string, bool)) {
			plantTombstone(e.store, e.oldToken(6), outputKey)
			e.next("head", append(make([]intercept, head), followedBy(func() { e.is(e.putInMany(7, nil), nil) }))...)
			sweep(outputKey, false)
			e.holds(outputKey, "data")
		})
	}
	sweeping(t, func(e *workersFixture, sweep func(string, bool)) {
		plantTombstone(e.store, e.oldToken(6), outputKey)
		e.next("send", precededBy(func() { e.is(e.putInMany(7, nil), engine.ErrLeaseHeld) }))
		sweep(outputKey, true)
	})
}
