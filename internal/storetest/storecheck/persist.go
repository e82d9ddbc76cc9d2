package storecheck

import (
	"context"
	"errors"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A check sends more concurrent requests than a rate limit may allow, so restarting it would never help.
// Instead it retries only the failed requests, for as long as it makes progress.
const (
	retryPause      = 500 * time.Millisecond
	progressTimeout = 2 * time.Second
)

// A pacer spaces rounds of requests, and ends them when they make no progress.
type pacer struct{ lastProgress time.Time }

// next reports whether another round may follow one that has ended with err, which may be nil. It pauses
// first if that round has made no progress, or was throttled.
func (p *pacer) next(ctx context.Context, progress bool, err error) bool {
	if progress {
		p.lastProgress = time.Now()
	}
	switch {
	case IsFault(err):
		return false
	case progress && !errors.Is(err, engine.ErrThrottled):
		return true
	case forbidden(err), time.Since(p.lastProgress) > progressTimeout:
		return false
	}
	select {
	case <-time.After(retryPause):
		return true
	case <-ctx.Done():
		return false
	}
}

// persist makes the calls concurrently, and retries those that fail.
func persist(ctx context.Context, calls ...func() error) error {
	pace := pacer{time.Now()}
	for {
		errs := together(len(calls), func(i int) error { return calls[i]() })
		var failed []func() error
		for i, err := range errs {
			if err != nil {
				failed = append(failed, calls[i])
			}
		}
		err := gravest(errs...)
		if err == nil || !pace.next(ctx, len(failed) < len(calls), err) {
			return err
		}
		calls = failed
	}
}
