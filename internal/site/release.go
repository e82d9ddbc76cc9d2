package site

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// repeatReleaseFor is how long a failed release is retried without a RetryBudget. An unreleased permit costs
	// the next owner minutes, but a program whose store is unavailable should exit soon.
	repeatReleaseFor = 20 * time.Second
	releasePause     = time.Second
)

// Release waits for the requests of all Guards, and releases their permits. It retries while the store does
// not respond. All calls share one time budget for retries, until one succeeds. As in [engine.Guard.Release], only
// a deadline of ctx that had not passed at the call ends it early.
func (s Site) Release(ctx context.Context) error {
	if s.opened == nil {
		return nil
	}
	deadline, _ := ctx.Deadline()
	limited := time.Now().Before(deadline)
	for {
		err := s.releaseOnce(ctx)
		failing := s.noteRelease(err)
		if err == nil {
			return nil
		}
		late := failing >= repeatReleaseFor
		expires := limited && time.Until(deadline) <= releasePause
		if expires || !MayPass(err) || (late && !s.RetryBudget.Outlasts(ctx, err)) {
			return fmt.Errorf("the next owner has to wait: %w", err)
		}
		s.Options.Logger.WarnContext(ctx, "the permit is not released yet; still trying, so that the next owner need not wait")
		time.Sleep(releasePause) // like a release, this continues after the end of ctx
	}
}

func (s Site) releaseOnce(ctx context.Context) (err error) {
	s.mu.Lock()
	guards := s.guards
	s.mu.Unlock()
	for _, g := range guards {
		err = errors.Join(err, g.Release(ctx))
	}
	return err
}

// noteRelease records how a release has ended, and returns for how long releases have been failing.
func (s Site) noteRelease(err error) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.releaseFailedAt = time.Time{}
		return 0
	}
	if s.releaseFailedAt.IsZero() {
		s.releaseFailedAt = time.Now()
	}
	return time.Since(s.releaseFailedAt)
}
