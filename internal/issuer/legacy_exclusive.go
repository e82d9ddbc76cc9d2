package issuer

import (
	"context"
	"errors"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// A sweep removes the tombstones that an exclusive scope has from before its conversion.
type sweep struct {
	iss    LeaseStore
	scope  string
	issuer guard.IssuerID
	places []place
}

const releaseTimeout = 10 * time.Second

func (s sweep) wrote(r guard.Record) bool { return r.Scope == s.scope && r.Issuer == s.issuer }

// run returns how many tombstones it removed. If it finds none, it takes no token.
func (s sweep) run(ctx context.Context, owner string) (removed int64, err error) {
	for _, p := range s.places {
		for _, err := range tombstone.Keys(ctx, p.g, p.prefix, s.wrote) {
			if err != nil {
				return 0, err
			}
			return s.asOwner(ctx, owner)
		}
	}
	return 0, nil
}

func (s sweep) asOwner(ctx context.Context, owner string) (removed int64, err error) {
	lease, err := Acquire(ctx, s.iss, s.scope, LeaseOptions{Owner: owner, Claimed: s.places[0].g.Claimed})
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
		n, err := tombstone.Sweep(ctx, p.g, p.prefix, s.wrote, func(ctx context.Context, key string) (bool, error) {
			_, err := p.g.Delete(ctx, lease.Token(), key, &engine.DeleteOptions{Absent: true})
			return err == nil, err
		})
		removed += n
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}
