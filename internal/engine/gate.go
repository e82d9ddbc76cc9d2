package engine

import (
	"context"
	"sync/atomic"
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

// A jointCall lets concurrent callers share one call, such as a request. They share its failure too, or they would use up
// their timeouts and retries one after another.
type jointCall struct {
	gate
	// failed is the error of the last call that failed.
	failed atomic.Pointer[error]
}

func newJointCall() *jointCall { return &jointCall{gate: make(gate, 1)} }

// do makes the call, unless done reports that it is not needed, or another caller's has failed while this one waited.
func (j *jointCall) do(ctx context.Context, done func() bool, call func() error) error {
	if done() {
		return nil
	}
	failedBefore := j.failed.Load()
	unlock, err := j.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if done() {
		return nil
	}
	if failed := j.failed.Load(); failed != failedBefore {
		return *failed
	}
	if err = call(); err != nil && ctx.Err() == nil {
		j.failed.Store(&err)
	}
	return err
}
