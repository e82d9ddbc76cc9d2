package owner

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
)

// PrefetchDuring returns the result of check, which must not use s. For a program that was given its token, it
// concurrently reads what [Find] prefetches for the others: the fence through g, and the profile of g's bucket. The
// steps that need them report any error.
func (s *Scope) PrefetchDuring(ctx context.Context, g *engine.Guard, bucket string, check func() error) error {
	if s.Token.IsZero() {
		return check()
	}
	var ahead sync.WaitGroup
	defer ahead.Wait()
	ahead.Go(func() { _, _ = s.Fence(ctx, g) })
	ahead.Go(func() { s.Site.PrefetchProfile(ctx, bucket) })
	return check()
}
