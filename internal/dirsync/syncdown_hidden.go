package dirsync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// An ancestor is the key that has the name of a directory above a file to delete.
type ancestor struct {
	key     string
	mayHide bool
	// lists reports whether the store lists anything below key. It sends at most one listing.
	lists func() bool
}

// findHidden marks the extra files whose objects may exist, although the listing lacked them.
func (s *syncDown) findHidden(ctx context.Context, extras []extra) error {
	ancestors := map[string]*ancestor{}
	for _, e := range extras {
		for _, key := range s.keysAbove(e) {
			if ancestors[key] == nil {
				ancestors[key] = &ancestor{key: key, lists: sync.OnceValue(func() bool { return miniolist.Lists(ctx, s.g, key+"/") })}
			}
		}
	}
	err := forEach(ctx, s.o.Concurrency, maps.Values(ancestors), func(ctx context.Context, a *ancestor) {
		_, covered := slices.BinarySearch(s.covered, a.key)
		a.mayHide = covered || miniolist.MayHidePrefix(ctx, s.g, a.key)
	})
	if err != nil {
		return err
	}
	suspects := map[*extra][]*ancestor{}
	for i, e := range extras {
		for _, key := range s.keysAbove(e) {
			if a := ancestors[key]; a.mayHide {
				suspects[&extras[i]] = append(suspects[&extras[i]], a)
			}
		}
	}
	return forEach(ctx, s.o.Concurrency, maps.Keys(suspects), func(ctx context.Context, e *extra) { s.checkSuspect(ctx, e, suspects[e]) })
}

// keysAbove returns the keys that could hide the object of a file to delete. Those outside the mirror's prefix
// count only if its listing was empty.
func (s *syncDown) keysAbove(e extra) (keys []string) {
	key := s.names.prefix + e.Name
	if !e.wasThere || engine.CheckKey(key) != nil {
		return nil
	}
	for i := range len(key) {
		if key[i] == '/' && (i >= len(s.names.prefix) || !s.sawObjects) {
			keys = append(keys, key[:i])
		}
	}
	return keys
}

// checkSuspect looks for the object of a file below keys that may hide it.
func (s *syncDown) checkSuspect(ctx context.Context, e *extra, hiders []*ancestor) {
	info, err := s.g.Stat(ctx, s.names.prefix+e.Name)
	if miniolist.IsAbsent(err) || (err == nil && tombstone.Is(info.Record)) {
		return
	}
	switch i := slices.IndexFunc(hiders, func(a *ancestor) bool { return !a.lists() }); {
	case i >= 0:
		e.hidden = fmt.Errorf("%s stays, because its object may exist: the store lists nothing below the object, tombstone or delete marker %s (%w)",
			e.Path, s.g.Store().URL(hiders[i].key), engine.ErrUnsupported)
	case err == nil, engine.ReasonOf(err) == engine.ErrCorruptRecord:
		e.hasObject = true
	case !errors.Is(err, engine.ErrDenied): // otherwise the listing decides, because it hides nothing there
		e.hidden = fmt.Errorf("%s stays, because its object may exist: %w", e.Path, err)
	}
}

// forEach calls do for all items concurrently. It fails only if ctx ends.
func forEach[T any](ctx context.Context, concurrency int, items iter.Seq[T], do func(context.Context, T)) error {
	for _, err := range pool.Run(ctx, concurrency, pool.Items(items), func() bool { return true }, func(ctx context.Context, _ int, item T) struct{} {
		do(ctx, item)
		return struct{}{}
	}) {
		if err != nil {
			return err
		}
	}
	return rules.ExplainLoss(ctx, ctx.Err())
}
