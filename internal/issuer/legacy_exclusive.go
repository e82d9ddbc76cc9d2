package issuer

import (
	"context"
	"errors"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// A sweep removes the tombstones under the prefixes of an exclusive scope: its own from before its conversion, and those that
// other scopes have left there.
type sweep struct {
	iss    LeaseStore
	fence  *engine.ExclusiveScope
	places []place
}

const releaseTimeout = 10 * time.Second

// run returns how many tombstones it removed. If it finds none that it may remove, it takes no token. used says that the scope
// has issued tokens.
func (s sweep) run(ctx context.Context, owner string, used bool) (removed int64, err error) {
	if s.places, err = withTombstones(ctx, s.places, s.fence.Scope, used); err != nil {
		return 0, err
	}
	for _, p := range s.places {
		for key, err := range tombstone.Keys(ctx, p.g, p.prefix, tombstone.Any) {
			if err != nil {
				return 0, err
			}
			switch may, err := p.g.MayRemoveTombstone(ctx, s.fence, key); {
			case err != nil:
				return 0, err
			case may:
				return s.asOwner(ctx, owner)
			}
		}
	}
	return 0, nil
}

func (s sweep) asOwner(ctx context.Context, owner string) (removed int64, err error) {
	lease, err := Acquire(ctx, s.iss, s.fence.Scope, LeaseOptions{Owner: owner, Claimed: s.places[0].g.Claimed})
	if err != nil {
		return 0, err
	}
	defer func() {
		for _, p := range s.places {
			err = errors.Join(err, p.g.Release(ctx))
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		err = errors.Join(err, lease.Release(ctx))
	}()
	for _, p := range s.places {
		if _, err := p.g.Claim(ctx, lease.Token(), nil); err != nil {
			return removed, err
		}
		n, err := tombstone.Sweep(ctx, p.g, p.prefix, tombstone.Any, func(ctx context.Context, key string) (bool, error) {
			return p.g.RemoveTombstone(ctx, s.fence, lease.Token(), key)
		})
		removed += n
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}
