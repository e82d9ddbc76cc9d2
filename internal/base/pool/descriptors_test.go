package pool

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func limitFiles(t *testing.T, n int64) {
	fileLimit = func() int64 { return n }
	t.Cleanup(func() { fileLimit = systemFileLimit })
}

func TestWindowFitsTheFileLimit(t *testing.T) {
	for _, c := range []struct {
		name  string
		limit int64
		n     int
		size  int64
		want  int
	}{
		{"small", 256, 0, 4 << 10, 56},
		{"large", 256, 0, 1 << 30, Start},
		{"large, under a lower limit", 128, 0, 1 << 30, 8},
		{"no descriptors to spare", 16, 0, 4 << 10, fewest},
		{"a high limit", 4096, 0, 4 << 10, Most},
		{"fixed", 256, 100, 4 << 10, 100},
	} {
		limitFiles(t, c.limit)
		synctest.Test(t, func(t *testing.T) {
			if most := drive(t, c.n, 1000, c.size, func(context.Context, int) time.Duration { return time.Millisecond }); most != c.want {
				t.Errorf("%s: %d concurrently, want %d", c.name, most, c.want)
			}
		})
	}
}

func TestWindowsShareTheFileLimit(t *testing.T) {
	limitFiles(t, 256)
	synctest.Test(t, func(t *testing.T) {
		var all gauge
		var windows sync.WaitGroup
		for range 3 {
			windows.Go(func() {
				drive(t, 0, 500, 0, func(context.Context, int) time.Duration {
					all.add(1)
					defer all.add(-1)
					time.Sleep(time.Millisecond)
					return 0
				})
			})
		}
		windows.Wait()
		if want := 56 + 3*fewest; all.most > want {
			t.Errorf("%d concurrently, want at most %d", all.most, want)
		}
	})
}

func TestStoppedRunReturnsItsDescriptors(t *testing.T) {
	for range Run(t.Context(), 0, count(100, nil), always, func(context.Context, int, int) int { return 0 }) {
		break
	}
	if n := descriptorsInUse.Load(); n != 0 {
		t.Errorf("%d descriptors are still counted", n)
	}
}
