package s3fence_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence"
)

// The store stops responding at each PUT in turn. The limits are those that the comments of Own and Close give.
func TestHowLongOwnAndCloseOutlastADeadline(t *testing.T) {
	const timeout = 3 * time.Second
	for n, closed := int64(1), false; !closed; n++ {
		withFunction(t, func(t *testing.T, f *function) {
			var puts atomic.Int64
			f.putTime = func(string) time.Duration {
				if puts.Add(1) >= n {
					return time.Hour
				}
				return 0
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			o, err := s3fence.Own(ctx, nil, reports, &s3fence.Options{Embedded: f, Logger: slog.New(slog.DiscardHandler)})
			if late := time.Since(start) - timeout; late > time.Minute {
				t.Errorf("PUT %d: Own returned %v after its deadline: %v", n, late, err)
			}
			if err != nil {
				return
			}
			put(ctx, o, "bucket", "reports/a", "text")
			start = time.Now()
			err = o.Close()
			if took := time.Since(start); took > 2*time.Minute {
				t.Errorf("PUT %d: Close took %v: %v", n, took, err)
			}
			closed = puts.Load() < n
		})
	}
}
