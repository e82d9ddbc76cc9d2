package localstack

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// Remove deletes the object, its file and its garbage row, and a key that was removed can be
// created again.
func TestRemove(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	if err := l.Remove(t.Context(), "bucket", "k"); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("nothing there: %v", err)
	}
	etag := mustPut(t, s, "k", engine.IfAbsent(), "one")
	mustPut(t, s, "other", engine.IfAbsent(), "other")
	if err := l.Remove(t.Context(), "bucket", "k"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Head(t.Context(), "k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("it is there: %v", err)
	}
	if _, err := s.Put(t.Context(), "k", request(engine.IfMatch(etag), "late")); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("its ETag still matches: %v", err)
	}
	mustPut(t, s, "k", engine.IfAbsent(), "two")
	for key, want := range map[string]string{"k": "two", "other": "other"} {
		if _, body := mustRead(t, s, key); body != want {
			t.Errorf("%s is %q", key, body)
		}
	}
	mustClose(t, l)
	checkTidy(t, dir)
}
