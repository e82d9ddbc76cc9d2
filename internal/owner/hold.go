package owner

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// A Hold says how a program keeps its scope while it works.
type Hold struct {
	// TTL is the lease's time to live, and zero means the default. The owner of a numbered scope has no
	// lease, and checks for a higher number three times per TTL.
	TTL time.Duration
	// Wait is how long to wait for a lease that is held. TakeOver seizes the lease instead.
	Wait     time.Duration
	TakeOver bool
	// TakeReleased is as in [Lease].
	TakeReleased bool
}

// Plan returns the options of [Scope.Take] for a program that holds the scope: it takes the lease, or watches
// the fence of a numbered scope. A program that joins an owner does neither.
//
// Plan writes nothing, so an invalid TTL creates no scope and uses no number.
func (s *Scope) Plan(ctx context.Context, h Hold) (opts Options, err error) {
	ttl := cmp.Or(h.TTL, issuer.DefaultLeaseTTL)
	switch {
	case !s.Token.IsZero():
	case ttl != NearestTTL(ttl):
		err = fmt.Errorf("%w: a lease's TTL must be from %v to %v, not %v", engine.ErrInvalid, issuer.MinLeaseTTL, issuer.MaxLeaseTTL, ttl)
	case s.Numbered():
		opts.Watch = ttl / 3
	default:
		opts.Lease = &Lease{TTL: ttl, Wait: h.Wait, TakeReleased: h.TakeReleased}
		if h.TakeOver {
			opts.Lease.TakeOver, err = s.toDisplace(ctx)
		}
	}
	return opts, err
}

// NearestTTL returns the valid TTL that is closest to ttl.
func NearestTTL(ttl time.Duration) time.Duration {
	return min(max(ttl, issuer.MinLeaseTTL), issuer.MaxLeaseTTL)
}
