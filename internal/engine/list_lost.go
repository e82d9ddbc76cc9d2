package engine

import (
	"context"
	"iter"
)

// Lost yields the keys that begin with prefix and were deleted without s3fence, in a bucket that keeps
// versions: those whose newest version is a delete marker. [Guard.Adopt] with Recover restores those
// that were fenced. s3fence's own objects are skipped. In a bucket without versions it yields nothing.
//
// An error from the store or the context ends the iteration.
func (g *Guard) Lost(ctx context.Context, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		c := &call{g: g}
		fail := func(err error) { yield("", naming("list the versions of", g.store.URL(prefix), err)) }
		if s, err := g.bucketSettings(ctx, c); err != nil || s.Versioning == VersioningOff {
			if err != nil {
				fail(err)
			}
			return
		}
		o := ListOptions{Prefix: prefix, Versions: true}
		for {
			before := o.StartAfter
			var failed error
			for l, err := range g.store.List(ctx, o) {
				if err != nil {
					failed = err
					break
				}
				// The newest comes first, so the other versions of the key need not be read.
				o.StartAfter = l.Key
				if l.Latest && l.DeleteMarker && !IsOwn(l.Key) && !yield(l.Key, nil) {
					return
				}
			}
			if failed == nil {
				return
			}
			if o.StartAfter > before { // progress resets the retry budget
				c = &call{g: g}
			}
			if err := c.pause(ctx, failed); err != nil {
				fail(err)
				return
			}
		}
	}
}
