package worker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// The output of a running job that a repair has fenced out is not written, so its message must not count as done.
func TestJobFromBeforeARepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g, l := open(t)
		put(t, begin(t, w, "Z"), "older", "of Z", nil, engine.Created)
		j := begin(t, w, "A")
		put(t, begin(t, w, "B"), "newer", "of B", nil, engine.Created)

		floor, err := g.Issue(t.Context(), l, "scope")
		check(t, err)
		fence, err := g.RepairWorkers(t.Context(), floor, engine.WorkersRepair{})
		check(t, err)
		time.Sleep(time.Until(fence.Quiet) + time.Second)
		for _, key := range []string{"absent", "older", "newer"} {
			failsWith(t, putError(t, j, key, nil), engine.ErrStale, "a retry takes a new one")
		}
		put(t, begin(t, w, "A"), "absent", "of A", nil, engine.Created)
	})
}
