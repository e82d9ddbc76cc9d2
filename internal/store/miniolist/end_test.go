package miniolist

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A cuttingStore ends a listing at each page whose start has a slash after the prefix, which is MinIO's worst case.
// If the next key after that directory is an object beside it, the page has that as a stray.
type cuttingStore struct {
	keys     []string // sorted
	only     string   // if set, other prefixes are denied
	latency  time.Duration
	listings atomic.Int64
}

func (s *cuttingStore) list(_ context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		s.listings.Add(1)
		time.Sleep(s.latency)
		if s.only != "" && o.Prefix != s.only {
			yield(engine.Listed{}, engine.ErrDenied)
			return
		}
		for n, key := range s.entries(o) {
			if n%pageSize == 0 && strings.Contains(strings.TrimPrefix(o.StartAfter, o.Prefix), "/") {
				if next := path.Dir(o.StartAfter) + "0"; slices.Contains(s.keys, next) {
					yield(engine.Listed{Key: next}, nil)
				}
				return
			}
			if !yield(engine.Listed{Key: key}, nil) {
				return
			}
			o.StartAfter = key
		}
	}
}

// entries returns the correct listing.
func (s *cuttingStore) entries(o engine.ListOptions) (all []string) {
	for _, key := range s.keys {
		if strings.HasPrefix(key, o.Prefix) && key > o.StartAfter {
			all = append(all, key)
		}
	}
	return all
}

func (s *cuttingStore) toEnd(t *testing.T, o engine.ListOptions, minio bool) (got []string) {
	t.Helper()
	s.listings.Store(0)
	for l, err := range ToEnd(s.list, func() bool { return minio })(t.Context(), o) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, l.Key)
	}
	return got
}

func newCuttingStore() *cuttingStore {
	s := &cuttingStore{keys: strings.Fields("p/a p/d/ p/d/e/ p/d/e0 p/d/e00 p/d/f/x p/d0 p/d0/x p/d01 p/z/y/x p0 q")}
	for i := range 1500 {
		s.keys = append(s.keys, fmt.Sprintf("p/d/e/%04d", i), fmt.Sprintf("p/m/%04d/x", i))
	}
	slices.Sort(s.keys)
	return s
}

func TestToEnd(t *testing.T) {
	s := newCuttingStore()
	for _, o := range []engine.ListOptions{
		{},
		{Prefix: "p/"},
		{Prefix: "p/d"},
		{Prefix: "p/d/"},
		{Prefix: "p/", StartAfter: "p/d/e/1499"},
		{Prefix: "p/", StartAfter: "p/missing/key"},
		{Prefix: "p/", StartAfter: "p/z/y/x"},
	} {
		want := s.entries(o)
		if got := s.toEnd(t, o, true); !slices.Equal(got, want) {
			t.Errorf("%+v: %d entries, want %d", o, len(got), len(want))
		}
		if omitted, err := Omitted(t.Context(), s.list, o, want); err != nil || omitted != nil {
			t.Errorf("%+v: a complete page omits something: %v", o, err)
		}
		if omitted, err := Omitted(t.Context(), s.list, o, nil); err != nil || !slices.Equal(omitted, want[:min(len(want), pageSize)]) {
			t.Errorf("%+v: an empty page omits %d keys: %v", o, len(omitted), err)
		}
	}
}

func TestOmitsBeforeAStray(t *testing.T) {
	s := &cuttingStore{keys: strings.Fields("d/1 d/2 d/3 e")}
	if omitted, err := Omitted(t.Context(), s.list, engine.ListOptions{StartAfter: "d/1"}, []string{"d/2", "e"}); err != nil || len(omitted) != 1 {
		t.Errorf("got %q, %v", omitted, err)
	}
}

func TestToEndListsOnceWithoutDoubt(t *testing.T) {
	s := newCuttingStore()
	for prefix, minio := range map[string]bool{"p/z/": true, "p/d/e/": true, "p/": false} {
		if s.toEnd(t, engine.ListOptions{Prefix: prefix}, minio); s.listings.Load() != 1 {
			t.Errorf("%s: %d listings", prefix, s.listings.Load())
		}
	}
}

func TestToEndWithRoleForOnePrefix(t *testing.T) {
	s := newCuttingStore()
	s.only = "p/"
	if got := s.toEnd(t, engine.ListOptions{Prefix: "p/", StartAfter: "p/m/1499/x"}, true); !slices.Equal(got, []string{"p/z/y/x"}) {
		t.Errorf("got %q", got)
	}
}

func TestEndIsConfirmedInOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &cuttingStore{keys: strings.Fields("a/b/c/1 a/b/c/2 a/b/d a/b0 e"), latency: time.Second}
		begun := time.Now()
		got := s.toEnd(t, engine.ListOptions{StartAfter: "a/b/c/1"}, true)
		if trips := time.Since(begun) / s.latency; trips != 1+1 || !slices.Equal(got, s.keys[1:]) {
			t.Errorf("%q in %d round trips", got, trips)
		}
	})
}

func TestFailedConfirmationIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &cuttingStore{keys: strings.Fields("a/b/1 a/b/2 a/c d")}
		list := func(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
			if o.Prefix != "a/" {
				return s.list(ctx, o)
			}
			return func(yield func(engine.Listed, error) bool) { yield(engine.Listed{}, engine.ErrThrottled) }
		}
		var got []string
		var last error
		for l, err := range ToEnd(list, func() bool { return true })(t.Context(), engine.ListOptions{StartAfter: "a/b/1"}) {
			if last = err; err == nil {
				got = append(got, l.Key)
			}
		}
		if !slices.Equal(got, []string{"a/b/2"}) || !errors.Is(last, engine.ErrThrottled) {
			t.Errorf("got %q, %v", got, last)
		}
	})
}
