package storesuite

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// remove deletes key through the Store.
func remove(t *testing.T, s engine.Store, key string) {
	t.Helper()
	if err := s.Delete(t.Context(), key); err != nil {
		t.Fatalf("delete %q: %v", key, err)
	}
}

func (h Harness) delete(t *testing.T) {
	s := h.Open(t)
	remove(t, s, "k") // deleting a missing key is not an error
	for i := range 2 {
		w := put(t, s, "k", engine.IfAbsent(), fmt.Sprint("body ", i), meta("n", "1"))
		other := put(t, s, "k/other", engine.IfAbsent(), "other", meta("n", "2"))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		refused(t, s.Delete(ctx, "k"), context.Canceled)
		stands(t, s, "k", w)

		remove(t, s, "k")
		absent(t, s, "k")
		stands(t, s, "k/other", other)
		lists(t, s, engine.ListOptions{}, "k/other")
		remove(t, s, "k")
		_, err := s.Put(t.Context(), "k", request(engine.IfMatch(w.res.ETag), []byte("late"), meta()))
		refused(t, err, engine.ErrNotFound, engine.ErrPreconditionFailed)
		absent(t, s, "k")
		remove(t, s, "k/other")
		lists(t, s, engine.ListOptions{})
	}
	if err := s.Delete(t.Context(), ""); !errors.Is(err, engine.ErrRejected) {
		t.Errorf("delete of a missing key: %v, want %v", err, engine.ErrRejected)
	}

	// Concurrent deletes have the same effect as one.
	put(t, s, "k", engine.IfAbsent(), "x", meta())
	var wg sync.WaitGroup
	for range racers {
		wg.Go(func() {
			if err := s.Delete(t.Context(), "k"); err != nil {
				t.Errorf("concurrent delete: %v", err)
			}
		})
	}
	wg.Wait()
	absent(t, s, "k")
}

// versionedDelete: a deleted object stays under a delete marker.
func (h Harness) versionedDelete(t *testing.T) {
	s, _ := h.versioned(t)
	w := put(t, s, "k", engine.IfAbsent(), "one", meta("n", "1"))
	remove(t, s, "k")
	absent(t, s, "k")
	if obj, err := s.Head(t.Context(), "k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) || !obj.DeleteMarker {
		t.Errorf("head of a deleted key: %+v %v, want a delete marker", obj, err)
	}
	obj, err := s.Head(t.Context(), "k", engine.HeadOptions{VersionID: w.res.VersionID})
	if err != nil {
		t.Fatalf("head of the version: %v", err)
	}
	same(t, "head of the version", obj, w)
}

// deleteVersion: one version is removed permanently, and the others stay as they are.
func (h Harness) deleteVersion(t *testing.T) {
	s, _ := h.versioned(t)
	if errors.Is(s.DeleteVersion(t.Context(), "k", ""), engine.ErrUnsupported) {
		t.Skip("the store can't delete a version")
	}
	old := put(t, s, "k", engine.IfAbsent(), "one", meta("n", "1"))
	now := put(t, s, "k", engine.IfMatch(old.res.ETag), "two", meta("n", "2"))
	for range 2 { // a missing version is not an error
		if err := s.DeleteVersion(t.Context(), "k", old.res.VersionID); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.DeleteVersion(t.Context(), "k", ""); !errors.Is(err, engine.ErrRejected) {
		t.Errorf("no version named: %v, want %v", err, engine.ErrRejected)
	}
	obj, err := s.Head(t.Context(), "k", engine.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	same(t, "head", obj, now)
	for l, err := range s.List(t.Context(), engine.ListOptions{Versions: true}) {
		if err != nil || l.ID != now.res.VersionID {
			t.Errorf("version %s is still there (%v)", l.ID, err)
		}
	}
}
