package pool_test

import (
	"context"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const (
	walkKeys = 2000
	walkTrip = 25 * time.Millisecond
)

// A bareBucket lists its objects without metadata, as AWS does.
type bareBucket struct{ engine.Store }

func (bareBucket) Head(context.Context, string, engine.HeadOptions) (engine.Object, error) {
	time.Sleep(walkTrip)
	return engine.Object{}, nil
}

func (bareBucket) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for i := 0; i < walkKeys && yield(engine.Listed{Key: fmt.Sprintf("%06d", i)}, nil); {
			i++
		}
	}
}

// The finished HEAD requests of a walk wait for its caller, which needs descriptors to catch up, as in rm -r.
func TestWalkLeavesDescriptorsToItsCaller(t *testing.T) {
	pool.LimitFiles(t, 256)
	synctest.Test(t, func(t *testing.T) {
		objects := engine.New(bareBucket{mems3.New()}, nil).Walk(t.Context(), "", nil)
		remove := func(context.Context, int, engine.Info) bool {
			time.Sleep(2 * walkTrip)
			return true
		}
		begun := time.Now()
		for _, err := range pool.Run(t.Context(), 0, objects, func() bool { return true }, remove) {
			if err != nil {
				t.Fatal(err)
			}
		}
		// Three requests for each key, 56 at a time, take 108 round trips.
		if trips := int(time.Since(begun) / walkTrip); trips > 150 {
			t.Errorf("%d round trips, want at most 150", trips)
		}
	})
}
