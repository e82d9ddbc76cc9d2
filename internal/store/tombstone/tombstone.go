// Package tombstone recognises tombstones, and finds those of a scope for its conversion and for leaving it.
package tombstone

import (
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// Is reports whether a fence record, which may be nil, is a tombstone's.
func Is(r *engine.Record) bool { return r != nil && r.State == engine.Deleted }

// IsText is [Is] for a record as it stands in an object's metadata.
func IsText(record string) bool {
	if record == "" {
		return false
	}
	r, err := engine.ParseRecord(record)
	return err == nil && Is(&r)
}

const atOnce = 16

func always() bool { return true }

// Sweep calls remove for each of [Keys], and returns how often it reported a removal.
func Sweep(
	ctx context.Context, g *engine.Guard, prefix string, ours func(engine.Record) bool, remove func(context.Context, string) (bool, error),
) (removed int64, err error) {
	type result struct {
		removed bool
		err     error
	}
	do := func(ctx context.Context, _ int, key string) (r result) {
		r.removed, r.err = remove(ctx, key)
		return r
	}
	// On MinIO a tombstone hides the objects whose prefix is its key, so each pass may uncover more.
	for before := int64(-1); before != removed; {
		before = removed
		for r, err := range pool.Run(ctx, 0, Keys(ctx, g, prefix, ours), always, do) {
			if err := errors.Join(r.err, err); err != nil {
				return removed, err
			}
			if r.removed {
				removed++
			}
		}
	}
	return removed, nil
}

// Keys yields the keys of the tombstones under prefix whose fence records satisfy ours. It omits an object that has other content.
// The error for an unreadable one comes last, so that it does not keep the others from being removed.
func Keys(ctx context.Context, g *engine.Guard, prefix string, ours func(engine.Record) bool) iter.Seq2[string, error] {
	// If the listing has no fence records, only objects of a tombstone's size get a HEAD request.
	listed := func(yield func(engine.Info, error) bool) {
		if name := strings.TrimSuffix(prefix, "/"); name != "" && !yield(engine.Info{Key: name}, nil) {
			return // a prefix also covers its own key without the slash
		}
		for info, err := range g.Walk(ctx, prefix, &engine.WalkOptions{Tombstones: true, Listed: true}) {
			if engine.ReasonOf(err) != engine.ErrCorruptRecord && (err != nil || engine.MayBeTombstone(info.Size)) && !yield(info, err) {
				return
			}
		}
	}
	type seen struct {
		key   string
		found bool
		err   error
	}
	check := func(ctx context.Context, _ int, info engine.Info) (o seen) {
		o.key = info.Key
		if info.Metadata == nil {
			info, o.err = g.Stat(ctx, o.key)
		}
		outOfRole := !strings.HasPrefix(o.key, prefix) && errors.Is(o.err, engine.ErrDenied) // a role may be limited to the prefix
		switch {
		case errors.Is(o.err, engine.ErrNotFound), engine.ReasonOf(o.err) == engine.ErrCorruptRecord, outOfRole:
			o.err = nil
		case o.err == nil && Is(info.Record) && ours(*info.Record):
			o.found, o.err = g.IsTombstone(ctx, o.key)
		}
		return o
	}
	return func(yield func(string, error) bool) {
		var unreadable seen
		for o, err := range pool.Run(ctx, atOnce, listed, always, check) {
			switch err = errors.Join(err, o.err); {
			case errors.Is(err, engine.ErrUnreadableTombstone):
				unreadable = o
			case (err != nil || o.found) && !yield(o.key, err):
				return
			}
		}
		if unreadable.err != nil {
			yield(unreadable.key, unreadable.err)
		}
	}
}

// Any accepts the record of every tombstone.
func Any(engine.Record) bool { return true }
