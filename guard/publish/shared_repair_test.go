package publish_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

// Data files have no key items, but the floor fences them out as it does the manifest.
func TestPublishBelowTheFloor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		iss := sharedscope.New(t, m, testIssuer, testScope)
		process := func() *engine.Guard { return engine.New(m, &engine.Options{Issuer: iss.Of}) }
		mustPublish(t, process(), 1, bodies{"a": "1"}, nil)

		paused := []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) {
			fence, err := process().RepairWorkers(t.Context(), token(t, 5), engine.WorkersRepair{})
			if err == nil {
				time.Sleep(time.Until(fence.Quiet) + time.Second)
			}
			return engine.Bytes([]byte("stale")), nil, err
		}}}
		for _, files := range [][]publish.File{paused, toPublish(bodies{"a": "stale"})} {
			_, err := newPublisher(process()).Publish(t.Context(), token(t, 4), "ds", files, nil)
			if r := wantRefusal(t, err, engine.ErrStale); r.Claim == nil || len(dataKeys(t, m)) != 1 {
				t.Errorf("%v, with the files %q", r, dataKeys(t, m))
			}
		}
		wantSet(t, m, bodies{"a": "1"})
	})
}
