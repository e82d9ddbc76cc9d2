package engine_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestRepeatedCopyAfterATakeover(t *testing.T) {
	for _, size := range []int{1, 6 * mib} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.Overwrite("in", strings.Repeat("x", size), nil)
			copyAs := func(g *engine.Guard, key string, id engine.WriteID) (engine.Result, error) {
				return g.Copy(e.Context(), e.token(1), key, engine.CopyFrom{Key: "in"}, &engine.CopyOptions{PutOptions: engine.PutOptions{WriteID: id}})
			}
			stale := func(key string, id engine.WriteID, mayHaveApplied bool) {
				e.Helper()
				_, err := copyAs(e.guard(nil), key, id)
				if r := wantRefusal(e.T, err, engine.ErrStale); r.MayHaveApplied != mayHaveApplied {
					e.Errorf("%d bytes: %v", size, err)
				}
			}
			g := e.guard(nil)
			first, err := copyAs(g, "out/k", testWriteID)
			e.is(err, nil)
			e.is(g.Release(e.Context()), nil)
			e.claimEnds(e.guard(nil), 2, false, engine.Claimed)

			again, err := copyAs(e.guard(nil), "out/k", testWriteID)
			if err != nil || again.Outcome != engine.AlreadyApplied || again.ETag != first.ETag {
				e.Errorf("%d bytes: %+v, %v", size, again, err)
			}
			stale("out/k", engine.WriteID{9}, false)
			stale("out/k", engine.WriteID{}, false)
			stale("out/other", testWriteID, false)

			// The source no longer shows what was copied.
			e.store.Overwrite("in", "changed", nil)
			stale("out/k", testWriteID, true)
			e.store.Remove("in")
			stale("out/k", testWriteID, true)
			stale("out/other", testWriteID, false)
			e.deeplyEqual(len(e.store.Written("out/k")), 1)
		})
	}
}

func TestRepeatedMoveAfterATakeover(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		move := func(g *engine.Guard, id engine.WriteID) error {
			var o engine.MoveOptions
			o.WriteID = id
			o.Sequence = 2
			_, _, err := g.Move(e.Context(), e.token(1), "out/to", "out/from", &o)
			return err
		}
		g := e.guard(nil)
		e.is(errorOf(g.Put(e.Context(), e.token(1), "out/from", engine.Bytes([]byte("x")), nil)), nil)
		e.store.SwapBefore(func(op, key string) error {
			if key == "out/from" && (op == "put" || op == "delete") {
				return engine.ErrDenied
			}
			return nil
		})
		e.is(move(g, testWriteID), engine.ErrDenied)
		e.is(g.Release(e.Context()), nil)
		e.is(errorOf(e.guard(nil).Claim(e.Context(), e.token(2), nil)), nil)

		for id, want := range map[engine.WriteID]bool{testWriteID: true, {9}: false} {
			if r := wantRefusal(e.T, move(e.guard(nil), id), engine.ErrStale); r.MayHaveApplied != want {
				e.Error(r)
			}
		}
		e.holds("out/from", "x")
	})
}
