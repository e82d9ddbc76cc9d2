package engine

import (
	"context"
)

// A gate is a lock with a cancellable wait. Its capacity is 1.
type gate chan struct{}

func (g gate) lock(ctx context.Context) (unlock func(), err error) {
	select {
	case g <- struct{}{}:
		return func() { <-g }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
