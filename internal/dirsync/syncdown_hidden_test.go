package dirsync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A hidingStore lists nothing, and has a fixed response to a HEAD of the key "m".
type hidingStore struct {
	engine.Store
	object engine.Object
	err    error
}

func (hidingStore) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(func(engine.Listed, error) bool) {}
}

func (s hidingStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if key == "m" {
		return s.object, s.err
	}
	return s.Store.Head(ctx, key, o)
}

func TestSyncDownOfHiddenPrefix(t *testing.T) {
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true, AllowEmptySource: true}}
	for name, store := range map[string]hidingStore{
		"an object":        {},
		"a delete marker":  {object: engine.Object{DeleteMarker: true}, err: engine.ErrNotFound},
		"a corrupt record": {object: engine.Object{Headers: engine.Headers{Metadata: map[string]string{"fence-token": "?"}}}},
		"a failed HEAD":    {err: engine.ErrUnsupported},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.put("s", "m/a", "1")
			store.Store = p.plain
			p.g = engine.New(store, nil)

			dst := tree(t, map[string]string{"a": "1"})
			got := p.down(dst, o)
			if _, err := os.Stat(filepath.Join(dst, "a")); err != nil || got.count("a: ") != 1 {
				t.Errorf("got %q and %v, want a failure that keeps the file: %v", got.lines, got.err, err)
			}
			p.down(tree(t, map[string]string{"extra": "1"}), o).want(t, nil, "extra deleted")
		})
	}
}

// A markedStore has a delete marker at "m/d", and denies the HEAD of one key.
type markedStore struct {
	engine.Store
	hides  bool // as MinIO does
	denied string
}

func (s markedStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for l, err := range s.Store.List(ctx, o) {
			hidden := s.hides && strings.HasPrefix(l.Key, "m/d/")
			if !hidden && !yield(l, err) {
				return
			}
		}
	}
}

func (s markedStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	switch key {
	case s.denied:
		return engine.Object{}, engine.ErrDenied
	case "m/d":
		return engine.Object{DeleteMarker: true}, engine.ErrNotFound
	}
	return s.Store.Head(ctx, key, o)
}

func TestSyncDownBelowDeleteMarker(t *testing.T) {
	const key = "m/d/e/x"
	upload := func(p *place) { p.put("s", key, "1") }
	sibling := func(p *place) { p.put("s", "m/d/y", "1") }
	for name, tt := range map[string]struct {
		store         markedStore
		setUp         func(*place)
		rules         string
		stays, failed bool
	}{
		"a hidden object":   {store: markedStore{hides: true}, setUp: upload, stays: true, failed: true},
		"a hidden denial":   {store: markedStore{hides: true, denied: key}, setUp: upload, stays: true, failed: true},
		"an excluded file":  {store: markedStore{hides: true}, setUp: upload, rules: "-*x", stays: true},
		"no object":         {store: markedStore{hides: true}, setUp: sibling},
		"a denied ancestor": {store: markedStore{denied: "m/d"}, setUp: sibling},
		"a denied key":      {store: markedStore{denied: key}, setUp: sibling},
		"a new object":      {setUp: func(p *place) { p.afterList = func() { upload(p) } }, stays: true},
		"an unreadable, excluded object": {store: markedStore{hides: true, denied: "m/d"}, rules: "-* +*x", stays: true, failed: true, setUp: func(p *place) {
			upload(p)
			p.put("s", "m/d", "1")
		}},
		"a tombstone": {store: markedStore{hides: true}, setUp: func(p *place) {
			p.bury(key)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.put("s", "m/a", "1")
			tt.setUp(p)
			tt.store.Store = p.plain
			dst := tree(t, map[string]string{"d/e/x": "1"})
			got := collect(SyncDown(t.Context(), engine.New(tt.store, nil), "m", dst, &SyncDownOptions{
				DownloadOptions: DownloadOptions{Rules: parseRules(t, tt.rules)},
				SyncOptions:     SyncOptions{Delete: true, AllowEmptySource: true},
			}))
			_, err := os.Stat(filepath.Join(dst, "d/e/x"))
			if (err == nil) != tt.stays || (got.count(": ") > 0) != tt.failed || got.err != nil {
				t.Errorf("got %q and %v; the file: %v", got.lines, got.err, err)
			}
		})
	}
}

// A cutStore ends its first listings before the key "m/b", and says that its objects have a certain age.
type cutStore struct {
	engine.Store
	cuts *atomic.Int64
	age  time.Duration
}

func (s cutStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		cut := s.cuts.Add(-1) >= 0
		for l, err := range s.Store.List(ctx, o) {
			if (cut && l.Key >= "m/b") || !yield(l, err) {
				return
			}
		}
	}
}

func (s cutStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	obj.Date = obj.LastModified.Add(s.age)
	return obj, err
}

func TestSyncDownOfListingThatEndsEarly(t *testing.T) {
	for name, tt := range map[string]struct {
		cuts int64
		age  time.Duration
	}{
		"an old object, and only one listing is cut": {1, 24 * time.Hour},
		"a recent object": {2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.put("s", "m/a", "1")
			p.put("s", "m/b", "1")
			store := cutStore{p.plain, new(atomic.Int64), tt.age}
			store.cuts.Store(tt.cuts)
			p.g = engine.New(store, nil)
			dst := tree(t, map[string]string{"b": "1", "extra": "1"})
			o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true, AllowEmptySource: true, SizeOnly: true}}
			if got := p.down(dst, o); got.count("b stays, because its object exists") != 1 || !errors.Is(got.err, ErrNotDeleted) {
				t.Errorf("got %q and %v", got.lines, got.err)
			}
			p.down(dst, o).want(t, nil, "a unchanged", "b unchanged", "extra deleted")
		})
	}
}

// Another tool has made the mirror, and so has copied s3fence's own objects too.
func TestSyncDownDeletesCopiesOfOwnObjects(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	if _, err := p.Put(t.Context(), "m/.s3fence/profile.json", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)}); err != nil {
		t.Fatal(err)
	}
	dst := tree(t, map[string]string{"a": "1", ".s3fence/profile.json": "", "extra": "1"})
	p.down(dst, SyncDownOptions{SyncOptions: SyncOptions{Delete: true, SizeOnly: true}}).want(t, nil, "a unchanged", ".s3fence/profile.json deleted", "extra deleted")
}

// A slowHeadStore is empty, takes a second for a HEAD, and fails the test at the second HEAD of a key.
type slowHeadStore struct {
	engine.Store
	t    *testing.T
	seen sync.Map
}

func (s *slowHeadStore) Head(_ context.Context, key string, _ engine.HeadOptions) (engine.Object, error) {
	if _, again := s.seen.LoadOrStore(key, true); again {
		s.t.Errorf("a needless HEAD of %s", key)
	}
	time.Sleep(time.Second)
	return engine.Object{}, engine.ErrNotFound
}

func TestSyncDownChecksFilesConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := map[string]string{}
		for i := range DefaultConcurrency {
			files[fmt.Sprintf("top/%d/%d.txt", i%10, i)] = "1"
		}
		p := newPlace(t)
		p.g = engine.New(&slowHeadStore{Store: p.plain, t: t}, nil)
		start := time.Now()
		got := p.down(tree(t, files), SyncDownOptions{SyncOptions: SyncOptions{Delete: true, AllowEmptySource: true}})
		if rounds := time.Since(start) / time.Second; rounds != 1 || got.count(" deleted") != len(files) {
			t.Errorf("%d round trips: %q, %v", rounds, got.lines, got.err)
		}
	})
}
