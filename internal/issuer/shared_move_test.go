package issuer_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A move waits until its source can be deleted, and then still copies nothing if its token is stale there.
func TestMoveWaitsForItsSource(t *testing.T) {
	for number, want := range map[int]error{1: engine.ErrStale, 3: nil} {
		withEachIssuer(t, func(w *world) {
			old := oldTokens(w.T, w.open(), "uploads", 3)
			putOldObject(w.T, w.store(one), "out/from", old[2])
			w.mustInit("uploads", out)

			dry := &engine.MoveOptions{}
			dry.DryRun = true
			if _, _, err := w.guard(one).Move(w.Context(), old[number], "out/to", "out/from", dry); !errors.Is(err, engine.ErrLeaseHeld) {
				w.Errorf("the dry run: %v", err)
			}
			if _, _, err := w.guard(one).Move(w.Context(), old[number], "out/to", "out/from", nil); !errors.Is(err, want) {
				w.Errorf("token %d: got %v, want %v", number, err, want)
			}
			if want == nil {
				w.has("out/to")
			} else {
				w.has("out/from")
			}
		})
	}
}
