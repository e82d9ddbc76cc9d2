package storesuite

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func (h Harness) versioned(t *testing.T) (engine.Store, func(*testing.T, string)) {
	if h.Versioned == nil {
		t.Skip("the harness has no bucket that keeps versions")
	}
	return h.Versioned(t)
}

func (h Harness) deleteMarker(t *testing.T) {
	s, remove := h.versioned(t)
	if obj, err := s.Head(t.Context(), "k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) || obj.DeleteMarker {
		t.Errorf("head of a key that never existed: %+v %v", obj, err)
	}
	w := put(t, s, "k", engine.IfAbsent(), "one", meta("n", "1"))
	for i := range 2 {
		stands(t, s, "k", w)
		remove(t, "k")
		absent(t, s, "k")
		if obj, err := s.Head(t.Context(), "k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) || !obj.DeleteMarker {
			t.Errorf("head of a delete marker: %+v %v", obj, err)
		}
		_, err := s.Put(t.Context(), "k", request(engine.IfMatch(w.res.ETag), []byte("no"), meta()))
		refused(t, err, engine.ErrNotFound, engine.ErrPreconditionFailed)
		absent(t, s, "k")
		w = put(t, s, "k", engine.IfAbsent(), fmt.Sprint("again ", i), meta("n", fmt.Sprint("again ", i)))
	}
	stands(t, s, "k", w)
}

func (h Harness) versions(t *testing.T) {
	s, remove := h.versioned(t)
	var want []string
	c := engine.IfAbsent()
	var ws []written
	for i := range 3 {
		w := put(t, s, "k", c, fmt.Sprint("k", i), meta("n", fmt.Sprint(i)))
		ws = append(ws, w)
		c = engine.IfMatch(w.res.ETag)
		want = append([]string{w.res.ETag}, want...)
		// Neighbouring keys, whose versions must not be listed for k.
		for _, n := range []string{"k/", "k0", "j"} {
			put(t, s, fmt.Sprintf("%s%d", n, i), engine.IfAbsent(), "n", meta())
		}
		time.Sleep(10 * time.Millisecond) // versions and markers are told apart by time
	}
	remove(t, "k")
	want = append([]string{""}, want...)
	time.Sleep(10 * time.Millisecond)
	w := put(t, s, "k", engine.IfAbsent(), "last", meta("n", "last"))
	ws = append(ws, w)
	want = append([]string{w.res.ETag}, want...)

	var got []string
	ids := map[string]bool{}
	for v, err := range engine.Versions(t.Context(), s, "k") {
		if err != nil {
			t.Fatal(err)
		}
		if v.ID == "" || ids[v.ID] {
			t.Errorf("version id %q is empty or appears twice", v.ID)
		}
		ids[v.ID] = true
		if v.Latest != (len(got) == 0) {
			t.Errorf("version %d: latest %t", len(got), v.Latest)
		}
		if v.DeleteMarker != (v.ETag == "") {
			t.Errorf("version %d: delete marker %t, ETag %q", len(got), v.DeleteMarker, v.ETag)
		}
		if v.LastModified.IsZero() {
			t.Errorf("version %d: no time", len(got))
		}
		got = append(got, v.ETag)
		obj, err := s.Head(t.Context(), "k", engine.HeadOptions{VersionID: v.ID})
		if v.DeleteMarker {
			if !errors.Is(err, engine.ErrNotFound) {
				t.Errorf("head of a delete marker by its id: %+v %v", obj, err)
			}
			continue
		}
		i := slices.IndexFunc(ws, func(w written) bool { return w.res.ETag == v.ETag })
		if err != nil || i < 0 {
			t.Errorf("head of version %d: %v", len(got), err)
			continue
		}
		same(t, "head by version id", obj, ws[i])
		if v.Size != int64(len(ws[i].body)) {
			t.Errorf("version %d: size %d", len(got), v.Size)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("versions %q, want %q, newest first, %q being the delete marker", got, want, "")
	}
	// The caller stops when it has seen enough.
	for range engine.Versions(t.Context(), s, "k") {
		break
	}
}
