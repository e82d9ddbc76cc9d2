package storesuite

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func (h Harness) multipart(t *testing.T) {
	whole := big(partSize + 1000)
	h.run(t, "Multipart/two-parts", func(t *testing.T) {
		s := h.Open(t)
		key := "a/b c+100%.csv"
		up := begin(t, s, key, engine.UploadRequest{Headers: meta("n", "1")})
		// Send the parts in any order, and one of them twice. The later bytes win.
		send(t, s, up, 7, []byte("not these"))
		last := send(t, s, up, 7, whole[partSize:])
		first := send(t, s, up, 2, whole[:partSize])
		absent(t, s, key)
		lists(t, s, engine.ListOptions{})
		a := assembled{up, []engine.Part{first, last}, whole, meta("n", "1")}
		w := a.become(t, s, engine.IfAbsent())
		for _, l := range lists(t, s, engine.ListOptions{}, key) {
			if l.ETag != w.res.ETag || l.Size != int64(len(whole)) {
				t.Errorf("list: %+v, want ETag %s and size %d", l, w.res.ETag, len(whole))
			}
		}
		// A multipart object can be replaced like any other, and can replace another.
		w = put(t, s, key, engine.IfMatch(w.res.ETag), "put", meta())
		w = assemble(t, s, key, meta("n", "3"), []byte("three")).become(t, s, engine.IfMatch(w.res.ETag))
		put(t, s, key, engine.IfMatch(w.res.ETag), "", meta())
	})
	h.run(t, "Multipart/some-parts", func(t *testing.T) {
		// Parts that the completion leaves out are discarded.
		s := h.Open(t)
		a := assemble(t, s, "k", meta(), []byte("ours"), []byte("not ours"))
		a.parts = a.parts[:1]
		a.body = a.body[:4]
		a.become(t, s, engine.IfAbsent())
	})
	h.run(t, "Multipart/empty", func(t *testing.T) {
		s := h.Open(t)
		assemble(t, s, "k", meta("n", "1"), nil).become(t, s, engine.IfAbsent())
	})
	// The use of parts and their boundaries make a multipart ETag unique. s3fence relies on this to
	// replace objects.
	h.run(t, "Multipart/boundary", func(t *testing.T) {
		s := h.Open(t)
		one := assemble(t, s, "one", meta(), whole[:partSize], whole[partSize:]).become(t, s, engine.IfAbsent())
		two := assemble(t, s, "two", meta(), whole[:partSize+1], whole[partSize+1:]).become(t, s, engine.IfAbsent())
		if one.res.ETag == two.res.ETag {
			t.Errorf("the same bytes in other parts have the same ETag %s", one.res.ETag)
		}
		for _, body := range []string{"", "x"} {
			multi := assemble(t, s, "multi"+body, meta(), []byte(body)).become(t, s, engine.IfAbsent())
			single := put(t, s, "single"+body, engine.IfAbsent(), body, meta())
			if multi.res.ETag == single.res.ETag {
				t.Errorf("the bytes %q put whole and in parts have the same ETag %s", body, single.res.ETag)
			}
		}
	})
	h.run(t, "Multipart/bad-parts", func(t *testing.T) {
		s := h.Open(t)
		a := assemble(t, s, "k", meta(), []byte("too small"), []byte("last"))
		other := assemble(t, s, "k", meta(), []byte("other"))
		wrong := a.parts[0]
		wrong.ETag = other.parts[0].ETag
		missing := a.parts[0]
		missing.Number = 9
		for name, parts := range map[string][]engine.Part{
			"too small": a.parts, "of another upload": {wrong}, "never sent": {missing}, "none": nil,
		} {
			_, err := s.CompleteUpload(t.Context(), a.up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: parts})
			if !errors.Is(err, engine.ErrRejected) {
				t.Errorf("parts %s: %v, want %v", name, err, engine.ErrRejected)
			}
			absent(t, s, "k")
		}
	})
	h.run(t, "Multipart/no-condition", func(t *testing.T) {
		s := h.Open(t)
		a := assemble(t, s, "k", meta(), []byte("x"))
		if _, err := a.complete(t, s, engine.Condition{}); err == nil {
			t.Error("an upload was completed without a condition")
		}
		absent(t, s, "k")
		a.become(t, s, engine.IfAbsent())
	})
	// A completion arrives again later, like a duplicated request. It may succeed, but changes nothing.
	h.run(t, "Multipart/again", func(t *testing.T) {
		s := h.Open(t)
		a := assemble(t, s, "k", meta("n", "1"), []byte("first"))
		w := a.become(t, s, engine.IfAbsent())
		repeat := func(t *testing.T, current written) {
			t.Helper()
			for _, c := range []engine.Condition{engine.IfAbsent(), engine.IfMatch(current.res.ETag)} {
				if _, err := a.complete(t, s, c); err != nil {
					refused(t, err, engine.ErrNoUpload, engine.ErrPreconditionFailed)
				}
				stands(t, s, "k", current)
			}
		}
		repeat(t, w)
		h.run(t, "Multipart/again/replaced", func(t *testing.T) {
			repeat(t, put(t, s, "k", engine.IfMatch(w.res.ETag), "second", meta("n", "2")))
		})
	})
	if h.Versioned != nil {
		h.run(t, "Multipart/versioned", func(t *testing.T) {
			s, remove := h.Versioned(t)
			w := assemble(t, s, "k", meta("n", "1"), []byte("one")).become(t, s, engine.IfAbsent())
			w2 := assemble(t, s, "k", meta("n", "2"), []byte("two")).become(t, s, engine.IfMatch(w.res.ETag))
			if w.res.VersionID == w2.res.VersionID {
				t.Errorf("two completions have the same version %q", w.res.VersionID)
			}
			for _, w := range []written{w, w2} {
				obj, err := s.Head(t.Context(), "k", engine.HeadOptions{VersionID: w.res.VersionID})
				if err != nil {
					t.Fatal(err)
				}
				same(t, "head by version id", obj, w)
			}
			remove(t, "k")
			late := assemble(t, s, "k", meta("n", "3"), []byte("three"))
			_, err := late.complete(t, s, engine.IfMatch(w2.res.ETag))
			refused(t, err, engine.ErrNotFound, engine.ErrPreconditionFailed)
			absent(t, s, "k")
			assemble(t, s, "k", meta("n", "4"), []byte("four")).become(t, s, engine.IfAbsent())
		})
	}
}

func (h Harness) multipartAbort(t *testing.T) {
	abort := func(t *testing.T, s engine.Store, up engine.Upload) {
		t.Helper()
		if err := s.AbortUpload(t.Context(), up); err != nil {
			t.Fatalf("abort: %v", err)
		}
	}
	for name, there := range map[string]bool{"new": false, "replacing": true} {
		h.run(t, "MultipartAbort/"+name, func(t *testing.T) {
			s := h.Open(t)
			w := put(t, s, "src", engine.IfAbsent(), "source", meta())
			src := engine.CopySource{Key: "src", ETag: w.res.ETag}
			c := engine.IfAbsent()
			if there {
				w = put(t, s, "k", c, "first", meta("n", "1"))
				c = engine.IfMatch(w.res.ETag)
			}
			a := assemble(t, s, "k", meta("n", "2"), []byte("x"))
			kept := assemble(t, s, "k", meta("n", "3"), []byte("kept"))
			abort(t, s, a.up)
			gone(t, s, a, c, src)
			if there {
				stands(t, s, "k", w)
			} else {
				absent(t, s, "k")
			}
			// The other upload of the key is unaffected.
			kept.become(t, s, c)
		})
	}
	h.run(t, "MultipartAbort/again", func(t *testing.T) {
		s := h.Open(t)
		a := assemble(t, s, "k", meta(), []byte("x"))
		abort(t, s, a.up)
		abortEnded(t, s, a.up)
		absent(t, s, "k")
	})
	h.run(t, "MultipartAbort/completed", func(t *testing.T) {
		s := h.Open(t)
		a := assemble(t, s, "k", meta(), []byte("x"))
		w := a.become(t, s, engine.IfAbsent())
		abortEnded(t, s, a.up)
		stands(t, s, "k", w)
	})
}

// abortEnded aborts an upload that was completed or aborted. AWS lets that succeed.
func abortEnded(t *testing.T, s engine.Store, up engine.Upload) {
	t.Helper()
	if err := s.AbortUpload(t.Context(), up); err != nil {
		refused(t, err, engine.ErrNoUpload)
	}
}

func (h Harness) multipartMissing(t *testing.T) {
	start := func(t *testing.T) (engine.Store, written, engine.CopySource) {
		s := h.Open(t)
		w := put(t, s, "k", engine.IfAbsent(), "first", meta("n", "1"))
		return s, w, engine.CopySource{Key: "k", ETag: w.res.ETag}
	}
	made := engine.Upload{Key: "new", ID: "bm8tc3VjaC11cGxvYWQ"}
	h.run(t, "MultipartMissing/made-up", func(t *testing.T) {
		s, w, src := start(t)
		gone(t, s, assembled{up: made, parts: []engine.Part{{Number: 1, ETag: w.res.ETag}}}, engine.IfAbsent(), src)
		stands(t, s, "k", w)
		absent(t, s, "new")
	})
	// An upload id is valid for only one key.
	h.run(t, "MultipartMissing/other-key", func(t *testing.T) {
		s, w, src := start(t)
		mine := assemble(t, s, "mine", meta(), []byte("x"))
		for key, c := range map[string]engine.Condition{"k": engine.IfMatch(w.res.ETag), "new": engine.IfAbsent()} {
			moved := mine
			moved.up.Key = key
			gone(t, s, moved, c, src)
		}
		stands(t, s, "k", w)
		absent(t, s, "new")
		mine.become(t, s, engine.IfAbsent())
	})
	h.run(t, "MultipartMissing/abort", func(t *testing.T) {
		s, _, _ := start(t)
		mine := assemble(t, s, "mine", meta(), []byte("x"))
		moved := mine.up
		moved.Key = "k"
		for _, up := range []engine.Upload{made, moved} {
			refused(t, s.AbortUpload(t.Context(), up), engine.ErrNoUpload)
		}
		mine.become(t, s, engine.IfAbsent())
	})
}

func (h Harness) multipartCancelled(t *testing.T) {
	s := h.Open(t)
	w := put(t, s, "k", engine.IfAbsent(), "x", meta("n", "1"))
	a := assemble(t, s, "k", meta("n", "2"), []byte("y"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.CreateUpload(ctx, "new", engine.UploadRequest{})
	refused(t, err, context.Canceled)
	_, err = s.UploadPart(ctx, a.up, 1, engine.Bytes([]byte("z")))
	refused(t, err, context.Canceled)
	_, err = s.CopyPart(ctx, a.up, 1, engine.CopySource{Key: "k", ETag: w.res.ETag})
	refused(t, err, context.Canceled)
	_, err = s.CompleteUpload(ctx, a.up, engine.CompleteRequest{Condition: engine.IfMatch(w.res.ETag), Parts: a.parts})
	refused(t, err, context.Canceled)
	refused(t, s.AbortUpload(ctx, a.up), context.Canceled)
	n := 0
	for _, err := range s.Uploads(ctx, "") {
		refused(t, err, context.Canceled)
		n++
	}
	if n != 1 {
		t.Errorf("uploads under a done context yielded %d times, want once, the error", n)
	}
	stands(t, s, "k", w)
	a.become(t, s, engine.IfMatch(w.res.ETag))
}

func (h Harness) uploads(t *testing.T) {
	s := h.Open(t)
	if m := underWay(t, s, ""); len(m) != 0 {
		t.Errorf("uploads of an empty bucket: %v", m)
	}
	put(t, s, "a/plain", engine.IfAbsent(), "x", meta())
	all := map[string][]string{}
	ups := map[string]engine.Upload{}
	for _, key := range []string{"a/1", "a/2 b+c%", "a/1", "a", "b", "caf\u00e9&<\U0001F600"} {
		up := begin(t, s, key, engine.UploadRequest{})
		ups[key] = up
		all[key] = append(all[key], up.ID)
		slices.Sort(all[key])
	}
	check := func(t *testing.T, prefix string, keys ...string) {
		t.Helper()
		want := map[string][]string{}
		for _, key := range keys {
			want[key] = all[key]
		}
		if got := underWay(t, s, prefix); !maps.EqualFunc(got, want, slices.Equal) {
			t.Errorf("uploads of %q: %v, want %v", prefix, got, want)
		}
	}
	check(t, "", slices.Collect(maps.Keys(all))...)
	h.run(t, "Uploads/prefix", func(t *testing.T) {
		check(t, "a/1", "a/1")
		check(t, "a/", "a/1", "a/2 b+c%")
		check(t, "a/2 b", "a/2 b+c%")
		check(t, "a", "a", "a/1", "a/2 b+c%")
		check(t, "caf\u00e9&", "caf\u00e9&<\U0001F600")
		check(t, "a+")
		check(t, "none")
	})
	// The caller stops when it has seen enough.
	for range s.Uploads(t.Context(), "") {
		break
	}
	// An upload found in the listing can be aborted.
	for up, err := range s.Uploads(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		if up.Key == "b" {
			if err := s.AbortUpload(t.Context(), up); err != nil {
				t.Errorf("abort: %v", err)
			}
			delete(all, "b")
		}
	}
	// A completed upload is no longer in progress.
	part := send(t, s, ups["a"], 1, []byte("x"))
	assembled{up: ups["a"], parts: []engine.Part{part}, body: []byte("x")}.become(t, s, engine.IfAbsent())
	delete(all, "a")
	check(t, "", slices.Collect(maps.Keys(all))...)
}
