package miniolist

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// ErrHides is part of the refusal of a write whose object would hide a prefix.
var ErrHides = errors.New("would hide everything under")

// CheckWrite refuses a new object at key if there are objects under key+"/".
func CheckWrite(ctx context.Context, g *engine.Guard, key string) error {
	url, err := first(ctx, g, key+"/", &engine.WalkOptions{FirstPage: 2})
	if url == "" {
		return unlessUnreadable(err)
	}
	return CheckNew(ctx, g, key)
}

// CheckNew refuses a new object at key, which is known to be the name of a prefix. Replacing an object hides
// nothing more, so that is allowed.
func CheckNew(ctx context.Context, g *engine.Guard, key string) error {
	switch _, err := g.Stat(ctx, key); {
	case err == nil, engine.ReasonOf(err) == engine.ErrCorruptRecord:
		return nil
	case !errors.Is(err, engine.ErrNotFound) && !errors.Is(err, engine.ErrDenied): // a role may be limited to the prefix
		return err
	}
	return fmt.Errorf("%w: on MinIO, an object at %s %w %[2]s/ from listings", engine.ErrInvalid, g.Store().URL(key), ErrHides)
}

// unlessUnreadable drops the error of a listing that the store never permits. A role that may only write needs
// no listing, and the write itself reports a wrong bucket or key.
func unlessUnreadable(err error) error {
	permanent := []error{engine.ErrDenied, engine.ErrNoBucket, engine.ErrRejected, engine.ErrUnsupported, engine.ErrInvalidKey}
	if slices.ContainsFunc(permanent, func(p error) bool { return errors.Is(err, p) }) {
		return nil
	}
	return err
}

// CheckWrites is [CheckWrite] for many keys. Keys with the same parent prefix share one listing.
func CheckWrites(ctx context.Context, g *engine.Guard, keys iter.Seq[string]) error {
	siblings := map[string][]string{}
	for key := range keys {
		parent, _ := path.Split(key)
		siblings[parent] = append(siblings[parent], key)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	check := func(ctx context.Context, _ int, parent string) error {
		for _, key := range suspects(ctx, g, parent, siblings[parent]) {
			if err := CheckWrite(ctx, g, key); err != nil {
				return err
			}
		}
		return nil
	}
	const adaptive = 0
	for err, ended := range pool.Run(ctx, adaptive, pool.Items(maps.Keys(siblings)), func() bool { return true }, check) {
		if err = errors.Join(err, ended); err != nil {
			cancel()
			return err
		}
	}
	return nil
}

// IsVacant reports whether prefix is known to have no keys, not even hidden ones. [CheckWrites] then accepts any keys
// under it. An empty listing shows that only if nothing hides the prefix itself, and the bucket has never kept versions,
// because a delete marker hides keys without being listed.
func IsVacant(ctx context.Context, g *engine.Guard, prefix string) bool {
	var reads sync.WaitGroup
	defer reads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var unversioned bool
	reads.Go(func() {
		settings, _ := g.Store().Settings(ctx) // after an error, versioning is unknown
		unversioned = settings.Versioning == engine.VersioningOff
	})
	visible := prefix == ""
	if !visible {
		reads.Go(func() {
			_, err := g.Stat(ctx, strings.TrimSuffix(prefix, "/"))
			visible = errors.Is(err, engine.ErrNotFound)
		})
	}
	url, err := first(ctx, g, prefix, &engine.WalkOptions{Delimiter: "/", FirstPage: 2, Listed: true, Tombstones: true, NoMetadata: true})
	if url != "" || err != nil {
		return false
	}
	reads.Wait()
	return unversioned && visible
}

// pageSize is the number of entries that one request lists.
const pageSize = 1000

// suspects returns those of the keys directly under parent that may also be prefixes. It returns all of them if
// listing parent fails, or takes more requests than checking each key.
func suspects(ctx context.Context, g *engine.Guard, parent string, keys []string) []string {
	left := (len(keys) - 1) * pageSize
	if left == 0 {
		return keys
	}
	prefixes := map[string]bool{}
	for info, err := range g.Walk(ctx, parent, &engine.WalkOptions{Delimiter: "/", Listed: true, Tombstones: true, NoMetadata: true}) {
		left--
		if err != nil || left == 0 {
			return keys
		}
		if info.Prefix {
			prefixes[info.Key] = true
		}
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !prefixes[key+"/"] })
}
