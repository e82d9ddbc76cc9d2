package pool

import (
	"context"
	"time"
)

// Sleep waits for d, or until ctx ends. It returns ctx's error even if d has passed too, so a loop of short
// pauses ends with its context.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
