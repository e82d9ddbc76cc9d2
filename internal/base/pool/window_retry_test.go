package pool_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A limitedStore serves a fixed number of concurrent requests, and throttles the rest.
type limitedStore struct {
	slots     chan struct{}
	trip      time.Duration // of a request that is served
	throttled atomic.Int64
}

// request lets virtual time pass between its steps. Goroutines run in any order within one instant, so
// an immediate SlowDown would find the window at an arbitrary point of its growth.
func (s *limitedStore) request(ctx context.Context) error {
	const oneWay = time.Millisecond
	time.Sleep(oneWay)
	select {
	case s.slots <- struct{}{}:
		time.Sleep(s.trip - 2*oneWay)
		<-s.slots
		time.Sleep(oneWay)
		return nil
	default:
		s.throttled.Add(1)
		time.Sleep(oneWay)
		pool.SlowDown(ctx)
		return engine.ErrThrottled
	}
}

// A store that throttles above 40 concurrent requests gets few more than that once the window has shrunk, and
// is kept busy. As in a transfer, a throttled item stays in the window while it backs off and retries.
func TestSlowDown(t *testing.T) {
	const items, capacity, trip = 20_000, 40, 25 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		store := limitedStore{slots: make(chan struct{}, capacity), trip: trip}
		g := engine.New(mems3.Stub{}, nil) // only for its retry policy
		begun := time.Now()
		// The window opens fully before the first SlowDown arrives, and then needs three halvings.
		time.AfterFunc(3*time.Second, func() { store.throttled.Store(0) })
		pool.Drive(t, 0, items, 0, func(ctx context.Context, _ int) time.Duration {
			if err := g.Retry(ctx, store.request); err != nil {
				t.Error(err)
			}
			return 0
		})
		if took, best := time.Since(begun), items/capacity*trip; took > 2*best {
			t.Errorf("the items took %s, and could take %s", took, best)
		}
		// The window regrows slowly, so it exceeds the capacity by about one request between two halvings.
		if n := store.throttled.Load(); n == 0 || n > 50 {
			t.Errorf("%d requests were throttled after the window had shrunk, want 1 to 50", n)
		}
	})
}
