package main

import (
	"context"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// checkNotNarrowing refuses a --guard-bucket that seems to keep the job out of a part of its exclusive scope.
func (g *guardFlags) checkNotNarrowing(ctx context.Context, s *owner.Scope, root *engine.Guard) error {
	if len(g.buckets) == 0 {
		return nil
	}
	owns, err := s.Owns(ctx, root)
	if err == nil && g.narrows(owns) {
		err = usage.Errorf("--guard-bucket can't narrow an exclusive scope, whose job may write to all of %s: leave it out", strings.Join(owns, " and "))
	}
	return err
}
