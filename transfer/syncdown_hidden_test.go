package transfer

import (
	"context"
	"iter"
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// A hidingStore lists nothing, and has a fixed response to a HEAD of the key "m".
type hidingStore struct {
	guard.Store
	object guard.Object
	err    error
}

func (hidingStore) List(context.Context, guard.ListOptions) iter.Seq2[guard.Listed, error] {
	return func(func(guard.Listed, error) bool) {}
}

func (s hidingStore) Head(ctx context.Context, key string, o guard.HeadOptions) (guard.Object, error) {
	if key == "m" {
		return s.object, s.err
	}
	return s.Store.Head(ctx, key, o)
}

func TestSyncDownOfHiddenPrefix(t *testing.T) {
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true, AllowEmptySource: true}}
	for name, store := range map[string]hidingStore{
		"an object":        {},
		"a delete marker":  {object: guard.Object{DeleteMarker: true}, err: guard.ErrNotFound},
		"a corrupt record": {object: guard.Object{Headers: guard.Headers{Metadata: map[string]string{"fence-token": "?"}}}},
		"a failed HEAD":    {err: guard.ErrUnsupported},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.put("s", "m/a", "1")
			store.Store = p.plain
			p.g = guard.New(store, nil)

			dst := tree(t, map[string]string{"a": "1"})
			got := p.down(dst, o)
			if _, err := os.Stat(filepath.Join(dst, "a")); err != nil || got.count("a: ") != 1 {
				t.Errorf("got %q and %v, want a failure that keeps the file: %v", got.lines, got.err, err)
			}
			p.down(tree(t, map[string]string{"extra": "1"}), o).want(t, nil, "extra deleted")
		})
	}
}
