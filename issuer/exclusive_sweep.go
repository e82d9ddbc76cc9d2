package issuer

import (
	"context"
	"errors"
	"iter"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/pool"
)

// A sweep removes the tombstones that a scope left while it was shared.
type sweep struct {
	iss    LeaseStore
	scope  string
	issuer guard.IssuerID
	places []place
}

const (
	sweepers       = 16
	releaseTimeout = 10 * time.Second
)

// run returns how many tombstones it removed. If it finds none, it takes no token.
func (s sweep) run(ctx context.Context, owner string) (removed int64, err error) {
	for _, p := range s.places {
		for _, err := range s.tombstones(ctx, p) {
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
		remove := func(ctx context.Context, _ int, key string) error {
			_, err := p.g.Delete(ctx, lease.Token(), key, &guard.DeleteOptions{Absent: true})
			return err
		}
		// On MinIO a tombstone hides the folder of its name, so each pass may uncover more.
		for before := int64(-1); before != removed; {
			before = removed
			for failed, err := range pool.Run(ctx, sweepers, s.tombstones(ctx, p), func() bool { return true }, remove) {
				if err := errors.Join(failed, err); err != nil {
					return removed, err
				}
				removed++
			}
		}
	}
	return removed, nil
}

// tombstones yields the keys of the scope's tombstones at p.
func (s sweep) tombstones(ctx context.Context, p place) iter.Seq2[string, error] {
	// Where the listing has no records, only objects of a tombstone's size are looked at.
	listed := func(yield func(guard.Info, error) bool) {
		if name := strings.TrimSuffix(p.prefix, "/"); name != "" && !yield(guard.Info{Key: name}, nil) {
			return // the scope owns the folder's own name too
		}
		for info, err := range p.g.Walk(ctx, p.prefix, &guard.WalkOptions{Tombstones: true, Listed: true}) {
			if guard.ReasonOf(err) != guard.ErrCorruptRecord && (err != nil || guard.MayBeTombstone(info.Size)) && !yield(info, err) {
				return
			}
		}
	}
	type seen struct {
		guard.Info
		err error
	}
	look := func(ctx context.Context, _ int, info guard.Info) seen {
		var err error
		if info.Metadata == nil {
			info, err = p.g.Stat(ctx, info.Key)
		}
		if errors.Is(err, guard.ErrNotFound) || guard.ReasonOf(err) == guard.ErrCorruptRecord {
			err = nil
		}
		return seen{info, err}
	}
	return func(yield func(string, error) bool) {
		for o, err := range pool.Run(ctx, sweepers, listed, func() bool { return true }, look) {
			r := o.Record
			ours := r != nil && r.State == guard.Deleted && r.Scope == s.scope && r.Issuer == s.issuer
			if err = errors.Join(err, o.err); (err != nil || ours) && !yield(o.Key, err) {
				return
			}
		}
	}
}
