package engine

import (
	"context"
	"path"
	"slices"
	"strings"
)

// A store that reads keys as paths ([Profile.KeysArePaths]) resolves ".." and treats a backslash as a
// slash. There, a key's text does not show which prefix, or even which bucket, the object is in.

// CheckPath refuses a key that resolves to another location on a store that reads keys as paths: one with
// a segment "..", between slashes or backslashes, or one that reaches .s3fence/ through a backslash. The
// error is [ErrInvalid], or that of Options.Profile, which is called only for such a key.
//
// Every write makes this check. Call it before a request that changes an object without the Guard.
func (g *Guard) CheckPath(ctx context.Context, key string) error {
	var why string
	switch slashed := withSlashes(key); {
	case slices.Contains(strings.Split(slashed, "/"), ".."):
		why = "its part .. can lead out of its prefix: name the object without that part"
	case IsOwn(slashed) && !IsOwn(key):
		why = "it is under " + OwnPrefix + ", which is reserved for s3fence: choose another key"
	default:
		return nil
	}
	return g.ifPaths(ctx, invalid("this store reads %s as a path, so %s", g.store.URL(key), why))
}

// checkOneSpelling refuses a key that the store may read as another, because each spelling would get its own key item.
// MinIO drops a slash at the beginning, and stores one at the end as __XLDIR__.
func (g *Guard) checkOneSpelling(ctx context.Context, key string) error {
	if strings.HasPrefix(key, "/") {
		return invalid("the key %q begins with a slash, which some stores drop: leave it out", key)
	}
	if strings.HasSuffix(key, "__XLDIR__") {
		return invalid("the key %q ends with __XLDIR__, which some stores read as a slash: choose another key", key)
	}
	clean := path.Clean(withSlashes(key))
	if key == clean || key == clean+"/" {
		return nil
	}
	return g.ifPaths(ctx, invalid("this store reads keys as paths, so %s is the same object as %s: use that key", g.store.URL(key), clean))
}

// checkDistinct refuses a move between two URLs that the store reads as one path. Its delete would
// remove the copy.
func (g *Guard) checkDistinct(ctx context.Context, url, source string) error {
	if path.Clean(withSlashes(url)) != path.Clean(withSlashes(source)) {
		return nil
	}
	return g.ifPaths(ctx, invalid("this store reads keys as paths, so %s and %s are the same object", source, url))
}

// checkNewPrefixes refuses to add a prefix with a backslash to f. The overlap check would miss the
// same prefix written with a slash.
func (g *Guard) checkNewPrefixes(ctx context.Context, f *ExclusiveScope, urls []string) error {
	for _, url := range urls {
		if url != withSlashes(url) && !slices.Contains(f.Owns, url) {
			return g.ifPaths(ctx, invalid("this store reads a backslash as a slash, so the prefix %s could get two owners: write the prefix with slashes", url))
		}
	}
	return nil
}

// ifPaths returns refusal if the store reads keys as paths, and nil if its profile does not say so.
func (g *Guard) ifPaths(ctx context.Context, refusal error) error {
	if err := g.requireProven(ctx, &call{g: g}); err != nil {
		return err
	}
	if p := g.profile.known.Load(); p != nil && p.KeysArePaths {
		return refusal
	}
	return nil
}

func withSlashes(key string) string { return strings.ReplaceAll(key, `\`, "/") }
