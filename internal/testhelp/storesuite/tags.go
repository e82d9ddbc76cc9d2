package storesuite

import (
	"maps"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// tagged checks an object's tags. A nil map counts as empty.
func tagged(t *testing.T, s engine.Store, key, versionID string, want map[string]string) {
	t.Helper()
	got, err := s.Tags(t.Context(), key, versionID)
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("tags of %q %q: %v %v, want %v", key, versionID, got, err, want)
	}
}

func (h Harness) tags(t *testing.T) {
	all := map[string]string{"team": "data eng", "cost:center": "a+b/c=d", "empty": "", "n": "@_.-0"}
	s := h.Open(t)
	req := request(engine.IfAbsent(), []byte("x"), meta("n", "1"))
	req.Tags = all
	res, err := s.Put(t.Context(), "k", req)
	if err != nil {
		t.Fatal(err)
	}
	stands(t, s, "k", written{[]byte("x"), meta("n", "1"), res})
	tagged(t, s, "k", "", all)

	// Tags are replaced with the object, never kept.
	req.Condition = engine.IfMatch(res.ETag)
	req.Tags = map[string]string{"other": "1"}
	req.Body = engine.Bytes([]byte("y"))
	if res, err = s.Put(t.Context(), "k", req); err != nil {
		t.Fatal(err)
	}
	tagged(t, s, "k", "", req.Tags)
	put(t, s, "k", engine.IfMatch(res.ETag), "z", meta())
	tagged(t, s, "k", "", nil)
	_, err = s.Tags(t.Context(), "missing", "")
	refused(t, err, engine.ErrNotFound)

	h.run(t, "Tags/unicode", func(t *testing.T) {
		s := h.Open(t)
		req := request(engine.IfAbsent(), []byte("x"), meta())
		req.Tags = map[string]string{"caf\u00e9": "\u00fc", "\u03bb": "a b"}
		if _, err := s.Put(t.Context(), "k", req); err != nil {
			refused(t, err, engine.ErrRejected, engine.ErrInvalid)
			t.Logf("tags %q are refused: %v", req.Tags, err)
			absent(t, s, "k")
			return
		}
		tagged(t, s, "k", "", req.Tags)
	})
	if h.Versioned == nil {
		return
	}
	h.run(t, "Tags/versions", func(t *testing.T) {
		s, remove := h.Versioned(t)
		req := request(engine.IfAbsent(), []byte("x"), meta())
		req.Tags = all
		first, err := s.Put(t.Context(), "a b", req)
		if err != nil {
			t.Fatal(err)
		}
		second := put(t, s, "a b", engine.IfMatch(first.ETag), "y", meta())
		tagged(t, s, "a b", "", nil)
		tagged(t, s, "a b", first.VersionID, all)
		tagged(t, s, "a b", second.res.VersionID, nil)
		remove(t, "a b")
		tagged(t, s, "a b", first.VersionID, all)
		_, err = s.Tags(t.Context(), "a b", "")
		refused(t, err, engine.ErrNotFound)
	})
}
