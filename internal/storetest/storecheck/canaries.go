package storecheck

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/engine"
)

// canaries are the objects that signal a second MinIO server pool. MinIO picks a random pool for each write,
// and responds to an impossible If-Match with 404 if the object is in the other pool. So with two equal
// pools, only one check in 256 finds all eight. They are separate objects because writes to one key would
// wait for each other.
//
// An object that is in both pools gives no signal. So canaries are never replaced, and are created only after
// the store has passed a race test.
var canaries = []string{"1", "2", "3", "4", "5", "6", "7", "8"}

const impossibleETag = `"00000000000000000000000000000000"`

// missesCanary reports whether a write has failed to find a canary.
func (s scratch) missesCanary(ctx context.Context) (bool, error) {
	var missed atomic.Bool
	err := eachCanary(ctx, func(name string) error {
		_, err := s.putEmpty(ctx, name, engine.IfMatch(impossibleETag))
		switch {
		case err == nil:
			return &fault{did: "it has accepted a write whose If-Match did not hold"}
		case errors.Is(err, engine.ErrNotFound):
			missed.Store(true)
		case !errors.Is(err, engine.ErrPreconditionFailed):
			return err
		}
		return nil
	})
	return missed.Load(), err
}

// createCanaries creates the canaries that are missing.
func (s scratch) createCanaries(ctx context.Context) error {
	return eachCanary(ctx, func(name string) error {
		_, err := s.putEmpty(ctx, name, engine.IfAbsent())
		if errors.Is(err, engine.ErrPreconditionFailed) {
			return nil
		}
		return err
	})
}

// eachCanary calls do for all canaries concurrently, and retries the calls that fail.
func eachCanary(ctx context.Context, do func(name string) error) error {
	var calls []func() error
	for _, name := range canaries {
		calls = append(calls, func() error { return do(name) })
	}
	return persist(ctx, calls...)
}
