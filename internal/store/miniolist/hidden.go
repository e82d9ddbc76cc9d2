package miniolist

// The files named hidden deal with objects that no listing shows. MinIO lists nothing under "d/" while the key "d" has
// an object, a tombstone or a delete marker.

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
)

// MayHide reports whether the store may be MinIO. A proxy can disguise it as any server but AWS.
func MayHide(ctx context.Context, g *engine.Guard) bool {
	return g.Store().Traits().Remote && !g.Store().OnAWS(ctx)
}

// MayHidePrefix reports whether key may have an object, a tombstone or a delete marker. A denial does not
// count, because a role that is limited to the prefix gets one in any case.
func MayHidePrefix(ctx context.Context, g *engine.Guard, key string) bool {
	info, err := g.Stat(ctx, key)
	absent := IsAbsent(err) && !info.DeleteMarker
	return !absent && !errors.Is(err, engine.ErrDenied) && !errors.Is(err, engine.ErrInvalid)
}

// IsAbsent reports whether the error of a HEAD shows that the key has no object.
func IsAbsent(err error) bool {
	return errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrInvalidKey)
}

// Lists reports whether the store is known to list an object or a tombstone under prefix. The prefix's folder
// marker does not count, because that is never hidden.
func Lists(ctx context.Context, g *engine.Guard, prefix string) bool {
	url, _ := first(ctx, g, prefix, &engine.WalkOptions{Listed: true, Tombstones: true, NoMetadata: true})
	return url != ""
}

// first returns the URL of the first object under prefix, or "" if there is none.
func first(ctx context.Context, g *engine.Guard, prefix string, o *engine.WalkOptions) (string, error) {
	for info, err := range g.Walk(ctx, prefix, o) {
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return "", err
		}
		if info.Key != prefix {
			return info.URL, nil
		}
	}
	return "", nil
}
