package dirsync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// findHidden looks for the object of each file to delete, and marks the files whose objects may exist. listed is when
// the listing began.
func (s *syncDown) findHidden(ctx context.Context, extras []extra, listed time.Time) error {
	var suspects []*extra
	for i, e := range extras {
		key := s.names.prefix + e.Name
		if e.wasThere && engine.CheckKey(key) == nil && !engine.IsOwn(key) { // no listing shows s3fence's own objects
			suspects = append(suspects, &extras[i])
		}
	}
	var hiders sync.Map // for each key above a suspect, a func() bool that asks the store once
	hides := func(key string) bool {
		once, _ := hiders.LoadOrStore(key, sync.OnceValue(func() bool {
			_, covered := slices.BinarySearch(s.covered, key)
			return (covered || miniolist.MayHidePrefix(ctx, s.g, key)) && !miniolist.Lists(ctx, s.g, key+"/")
		}))
		return once.(func() bool)()
	}
	err := forEach(ctx, s.o.Concurrency, slices.Values(suspects), func(ctx context.Context, e *extra) { s.checkSuspect(ctx, e, listed, hides) })
	if err != nil {
		return err
	}
	return s.checkNew(ctx, slices.DeleteFunc(suspects, func(e *extra) bool { return !e.hasObject }))
}

// keysAbove returns the keys that could hide an object. Those outside the mirror's prefix count only if its listing
// was empty.
func (s *syncDown) keysAbove(key string) (keys []string) {
	for i := range len(key) {
		if key[i] == '/' && (i >= len(s.names.prefix) || !s.sawObjects) {
			keys = append(keys, key[:i])
		}
	}
	return keys
}

// checkSuspect looks for the object of one file. hides reports whether a key hides the prefix of the same name.
func (s *syncDown) checkSuspect(ctx context.Context, e *extra, listed time.Time, hides func(key string) bool) {
	key := s.names.prefix + e.Name
	info, err := s.g.Stat(ctx, key)
	if miniolist.IsAbsent(err) || (err == nil && tombstone.Is(info.Record)) {
		return
	}
	// The store's two times are in whole seconds.
	older := info.Date.Sub(info.LastModified) > time.Since(listed)+time.Second
	exists := err == nil || engine.ReasonOf(err) == engine.ErrCorruptRecord
	above := s.keysAbove(key)
	switch i := slices.IndexFunc(above, hides); {
	case i >= 0:
		e.hidden = fmt.Errorf("%s stays, because its object may exist: the store lists nothing below the object, tombstone or delete marker %s (%w)",
			e.Path, s.g.Store().URL(above[i]), engine.ErrUnsupported)
	case exists && older:
		e.hidden = unlisted(e)
	case exists:
		e.hasObject = true
	case !errors.Is(err, engine.ErrDenied): // otherwise the listing decides, because it hides nothing there
		e.hidden = fmt.Errorf("%s stays, because its object may exist: %w", e.Path, err)
	}
}

// checkNew checks the files whose objects are too recent for their time to show that they followed the listing. A
// listing that begins now must have them.
func (s *syncDown) checkNew(ctx context.Context, recent []*extra) error {
	if len(recent) == 0 {
		return nil
	}
	shown, err := keysUnder(ctx, s.g, s.names.prefix)
	if err != nil {
		return err
	}
	for _, e := range recent {
		if key := s.names.prefix + e.Name; !shown(key) && !s.isGone(ctx, key) {
			e.hidden = unlisted(e)
		}
	}
	return nil
}

func unlisted(e *extra) error {
	return fmt.Errorf("%s stays, because its object exists, although the store did not list it: sync again when all of the store's nodes are up", e.Path)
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
