package pool

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A gauge counts the items in progress.
type gauge struct {
	mu        sync.Mutex
	now, most int
}

func (g *gauge) add(n int) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.most = max(g.most, g.now)
	return g.now
}

// drive runs items of one size. take is given how many are in progress, and returns how long the
// item takes.
func drive(t *testing.T, n, items int, size int64, take func(ctx context.Context, atOnce int) time.Duration) (most int) {
	var g gauge
	done := 0
	for _, err := range RunSized(t.Context(), n, count(items, nil), func(int) int64 { return size }, always, func(ctx context.Context, _, _ int) int {
		time.Sleep(take(ctx, g.add(1)))
		return g.add(-1)
	}) {
		if err != nil {
			t.Fatal(err)
		}
		done++
	}
	if done != items {
		t.Errorf("%d of %d items were done", done, items)
	}
	return g.most
}

func TestWindow(t *testing.T) {
	const trip = 25 * time.Millisecond
	for _, c := range []struct {
		name string
		n    int
		size int64
		took time.Duration
		want int
	}{
		{"small", 0, 4 << 10, trip, Most},
		{"medium", 0, 256 << 10, trip, 64},
		{"large", 0, 1 << 30, trip, Start},
		{"of unknown size", 0, -1, trip, Start},
		{"slow", 0, 4 << 10, slow + trip, Start},
		{"fixed and small", 3, 4 << 10, trip, 3},
		{"fixed and large", 100, 1 << 30, trip, 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			if most := drive(t, c.n, 2000, c.size, func(context.Context, int) time.Duration { return c.took }); most != c.want {
				t.Errorf("%s: %d at once, want %d", c.name, most, c.want)
			}
		})
	}
}

// A store that throttles above 40 requests at once gets few more than that, and is kept busy.
func TestSlowDown(t *testing.T) {
	const items, capacity, trip = 20_000, 40, 25 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var throttled gauge
		begun := time.Now()
		drive(t, 0, items, 0, func(ctx context.Context, atOnce int) time.Duration {
			if atOnce > capacity {
				throttled.add(1)
				SlowDown(ctx)
			}
			return trip
		})
		if took, best := time.Since(begun), items/capacity*trip; throttled.now > items/20 || took > 2*best {
			t.Errorf("%d of %d items were throttled; they took %s, and could take %s", throttled.now, items, took, best)
		}
	})
}

// A store that throttles every request slows an adaptive window down, but does not stop it. A
// fixed one stays as it is.
func TestAlwaysThrottled(t *testing.T) {
	for n, want := range map[int]int{0: fewest, 32: 32} {
		synctest.Test(t, func(t *testing.T) {
			var late gauge
			begun := time.Now()
			drive(t, n, 1000, 0, func(ctx context.Context, atOnce int) time.Duration {
				if SlowDown(ctx); time.Since(begun) > 10*time.Second {
					late.mu.Lock()
					defer late.mu.Unlock()
					late.most = max(late.most, atOnce)
				}
				return time.Second
			})
			if late.most != want {
				t.Errorf("n = %d: %d at once in the end, want %d", n, late.most, want)
			}
		})
	}
}
