package storesuite

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func (h Harness) copyPart(t *testing.T) {
	whole := big(partSize + 1000)
	h.run(t, "CopyPart/whole", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "src", engine.IfAbsent(), "source", meta("n", "1"))
		up := begin(t, s, "dst", engine.UploadRequest{Headers: meta("n", "2")})
		p := copied(t, s, up, 1, engine.CopySource{Key: "src", ETag: w.res.ETag})
		assembled{up, []engine.Part{p}, w.body, meta("n", "2")}.become(t, s, engine.IfAbsent())
		stands(t, s, "src", w)
	})
	h.run(t, "CopyPart/range", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "src", engine.IfAbsent(), string(whole), meta("n", "1"))
		up := begin(t, s, "dst", engine.UploadRequest{Headers: meta("n", "2")})
		src := engine.CopySource{Key: "src", ETag: w.res.ETag, Size: partSize}
		parts := []engine.Part{copied(t, s, up, 1, src)}
		src.Offset = partSize
		src.Size = 999
		parts = append(parts, copied(t, s, up, 2, src))
		src.Offset = partSize + 999
		src.Size = 1
		parts = append(parts, copied(t, s, up, 3, src))
		if _, err := (assembled{up: up, parts: parts}).complete(t, s, engine.IfAbsent()); !errors.Is(err, engine.ErrRejected) {
			t.Errorf("a part in the middle of 999 bytes: %v, want %v", err, engine.ErrRejected)
		}
		src.Offset = partSize
		src.Size = 1000
		parts[1] = copied(t, s, up, 2, src)
		assembled{up, parts[:2], whole, meta("n", "2")}.become(t, s, engine.IfAbsent())
	})
	h.run(t, "CopyPart/past-the-end", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "src", engine.IfAbsent(), string(whole), meta())
		up := begin(t, s, "dst", engine.UploadRequest{})
		for _, offset := range []int64{partSize + 1, partSize + 1000} {
			_, err := s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "src", ETag: w.res.ETag, Offset: offset, Size: 1000})
			if err == nil {
				t.Errorf("1000 bytes from %d of %d were copied", offset, len(whole))
			}
		}
	})
	h.run(t, "CopyPart/source", func(t *testing.T) {
		s := h.Open(t)
		old := put(t, s, "src", engine.IfAbsent(), "old", meta())
		w := put(t, s, "src", engine.IfMatch(old.res.ETag), "new", meta())
		a := assemble(t, s, "dst", meta("n", "1"), []byte("sent"))
		_, err := s.CopyPart(t.Context(), a.up, 1, engine.CopySource{Key: "src", ETag: old.res.ETag})
		refused(t, err, engine.ErrPreconditionFailed)
		_, err = s.CopyPart(t.Context(), a.up, 1, engine.CopySource{Key: "missing", ETag: w.res.ETag})
		refused(t, err, engine.ErrNotFound)
		if _, err = s.CopyPart(t.Context(), a.up, 1, engine.CopySource{Key: "src"}); err == nil {
			t.Error("a copy of no particular ETag was made")
		}
		// A copy that was rejected leaves the part as it was.
		a.become(t, s, engine.IfAbsent())
	})
	// Recreate an object from its own bytes, as adopt does.
	h.run(t, "CopyPart/onto-itself", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "k", engine.IfAbsent(), "theirs", meta("n", "1"))
		adopted := meta("n", "1", engine.RecordKey, "ours")
		up := begin(t, s, "k", engine.UploadRequest{Headers: adopted})
		p := copied(t, s, up, 1, engine.CopySource{Key: "k", ETag: w.res.ETag})
		stands(t, s, "k", w)
		a := assembled{up, []engine.Part{p}, w.body, adopted}
		if again := a.become(t, s, engine.IfMatch(w.res.ETag)); again.res.ETag == w.res.ETag {
			t.Errorf("the object that was recreated has its old ETag %s", w.res.ETag)
		}
	})
	h.run(t, "CopyPart/other-key", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "a b", engine.IfAbsent(), "x", meta())
		up := begin(t, s, "k", engine.UploadRequest{})
		for _, key := range []string{"a+b", "a%20b", "a"} {
			_, err := s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: key, ETag: w.res.ETag})
			refused(t, err, engine.ErrNotFound)
		}
	})
	for name, key := range map[string]string{
		"plain": "a/b.csv", "space": "a b/c", "plus": "a+b", "percent": "100%", "percent-hex": "a%20b", "question": "a?b=c&d",
		"version-query": "a?versionId=null", "hash": "a#b", "composed": "caf\u00e9/\U0001F600", "decomposed": "cafe\u0301",
		"punctuation": `a"<>'\b`, "folder": "dir/",
	} {
		h.run(t, "CopyPart/key-"+name, func(t *testing.T) {
			s := h.Open(t)
			w := put(t, s, key, engine.IfAbsent(), key, meta("n", "1"))
			for dst, c := range map[string]engine.Condition{key: engine.IfMatch(w.res.ETag), "copy of " + key: engine.IfAbsent()} {
				up := begin(t, s, dst, engine.UploadRequest{})
				p := copied(t, s, up, 1, engine.CopySource{Key: key, ETag: w.res.ETag})
				if dst != key {
					stands(t, s, key, w)
				}
				w2 := assembled{up: up, parts: []engine.Part{p}, body: w.body}.become(t, s, c)
				if dst == key {
					w = w2
				}
			}
		})
	}
	if h.Versioned == nil {
		return
	}
	h.run(t, "CopyPart/versions", func(t *testing.T) {
		s, remove := h.Versioned(t)
		one := put(t, s, "a b", engine.IfAbsent(), "one", meta())
		two := put(t, s, "a b", engine.IfMatch(one.res.ETag), "two", meta())
		up := begin(t, s, "dst", engine.UploadRequest{})
		_, err := s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "a b", VersionID: one.res.VersionID, ETag: two.res.ETag})
		refused(t, err, engine.ErrPreconditionFailed)
		p := copied(t, s, up, 1, engine.CopySource{Key: "a b", VersionID: one.res.VersionID, ETag: one.res.ETag})
		assembled{up: up, parts: []engine.Part{p}, body: one.body}.become(t, s, engine.IfAbsent())
		remove(t, "a b")
		up = begin(t, s, "dst2", engine.UploadRequest{})
		_, err = s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "a b", ETag: two.res.ETag})
		refused(t, err, engine.ErrNotFound)
		p = copied(t, s, up, 1, engine.CopySource{Key: "a b", VersionID: two.res.VersionID, ETag: two.res.ETag})
		assembled{up: up, parts: []engine.Part{p}, body: two.body}.become(t, s, engine.IfAbsent())
	})
}
