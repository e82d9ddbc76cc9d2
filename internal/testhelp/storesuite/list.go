package storesuite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// list collects a listing.
func list(t *testing.T, s engine.Store, opts engine.ListOptions) []engine.Listed {
	t.Helper()
	var ls []engine.Listed
	for l, err := range s.List(t.Context(), opts) {
		if err != nil {
			t.Fatalf("list %+v: %v", opts, err)
		}
		ls = append(ls, l)
	}
	return ls
}

// lists checks that a listing has these keys, in this order. A common prefix
// is written with "... " before it.
func lists(t *testing.T, s engine.Store, opts engine.ListOptions, want ...string) []engine.Listed {
	t.Helper()
	ls := list(t, s, opts)
	var got []string
	for _, l := range ls {
		name := l.Key
		if l.Prefix {
			name = "... " + name
			if l.Version != (engine.Version{}) || l.StorageClass != "" || l.Metadata != nil {
				t.Errorf("list %+v: the common prefix %q has more than its key: %+v", opts, l.Key, l)
			}
		}
		got = append(got, name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("list %+v: %q, want %q", opts, got, want)
	}
	return ls
}

// Keys to list, unsorted. Their byte order differs from UTF-16 order, locale order, directory order and
// the order of their encoded forms.
var unsorted = []string{
	"b", "a/x", "a-b", "a.b", "a+b", "a b", "a%20b", "a&b", "a<b", `a"b`, "a?b", "a#b", "a=b",
	"B", "\U0001F600", "\uFF5E", "caf\u00e9", "cafe\u0301", "a/y/z", "ab", "a0",
}

func (h Harness) list(t *testing.T) {
	s := h.Open(t)
	lists(t, s, engine.ListOptions{})
	lists(t, s, engine.ListOptions{Versions: true})
	ws := map[string]written{}
	for i, key := range unsorted {
		w := put(t, s, key, engine.IfAbsent(), strings.Repeat("x", i), meta("n", "1"))
		if i%2 == 0 {
			w = put(t, s, key, engine.IfMatch(w.res.ETag), strings.Repeat("y", i+1), meta("n", "2"))
		}
		ws[key] = w
	}
	keys := slices.Sorted(slices.Values(unsorted))
	check := func(t *testing.T, versions bool, optss ...engine.ListOptions) {
		t.Helper()
		for _, opts := range optss {
			opts.Versions = versions
			want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool {
				return !strings.HasPrefix(k, opts.Prefix) || k <= opts.StartAfter
			})
			for _, l := range lists(t, s, opts, want...) {
				w := ws[l.Key]
				if l.ETag != w.res.ETag || l.Size != int64(len(w.body)) || l.DeleteMarker {
					t.Errorf("list %+v: %+v, want ETag %s and size %d", opts, l, w.res.ETag, len(w.body))
				}
				if l.LastModified.IsZero() {
					t.Errorf("list %+v: %q has no time", opts, l.Key)
				}
				if l.Latest != versions || (!versions && l.ID != "") {
					t.Errorf("list %+v: %q: latest %t, version %q", opts, l.Key, l.Latest, l.ID)
				}
			}
		}
	}
	for how, versions := range map[string]bool{"": false, "versions-": true} {
		h.run(t, "List/"+how+"all", func(t *testing.T) {
			check(t, versions, engine.ListOptions{})
			// The caller stops when it has seen enough.
			for range s.List(t.Context(), engine.ListOptions{Versions: versions}) {
				break
			}
		})
		h.run(t, "List/"+how+"prefix", func(t *testing.T) {
			for _, prefix := range []string{"a", "a/", "a/y/z", "a/y/z/", "a b", "a%", "a+", "none", "caf", "\U0001F600"} {
				check(t, versions, engine.ListOptions{Prefix: prefix})
			}
		})
		h.run(t, "List/"+how+"start-after", func(t *testing.T) {
			for _, key := range []string{
				"a/x", "a b", "a%20b", "a+b", "a&b", "cafe\u0301", "\U0001F600", "0", "a", "a/xx", "\U0001F601", // the last ones don't exist
			} {
				check(t, versions, engine.ListOptions{StartAfter: key})
			}
			for _, x := range [][2]string{{"a/", "a/x"}, {"a/", "a/"}, {"a/", "B"}, {"a/", "b"}, {"a", "a"}} {
				check(t, versions, engine.ListOptions{Prefix: x[0], StartAfter: x[1]})
			}
		})
	}
	h.run(t, "List/read", func(t *testing.T) {
		// Reads and a running listing do not disturb each other.
		for l, err := range s.List(t.Context(), engine.ListOptions{Prefix: "a"}) {
			if err != nil {
				t.Fatal(err)
			}
			stands(t, s, l.Key, ws[l.Key])
		}
	})
	h.run(t, "List/below-a-key", func(t *testing.T) {
		s := h.Open(t)
		for _, key := range []string{"k/below", "k", "k/below/further", "k/"} {
			put(t, s, key, engine.IfAbsent(), "x", meta())
		}
		lists(t, s, engine.ListOptions{}, "k", "k/", "k/below", "k/below/further")
		lists(t, s, engine.ListOptions{Versions: true}, "k", "k/", "k/below", "k/below/further")
		lists(t, s, engine.ListOptions{Prefix: "k/"}, "k/", "k/below", "k/below/further")
		lists(t, s, engine.ListOptions{Delimiter: "/"}, "k", "... k/")
		lists(t, s, engine.ListOptions{Prefix: "k/", Delimiter: "/"}, "k/", "k/below", "... k/below/")
	})
}

func (h Harness) listDelimiter(t *testing.T) {
	s := h.Open(t)
	for _, key := range []string{"c", "a/b", "a/c d/e", "a/c d/f", "b-1/x", "b-2", "d/e/f", "e/"} {
		put(t, s, key, engine.IfAbsent(), "x", meta())
	}
	for _, x := range []struct {
		opts engine.ListOptions
		want []string
	}{
		{engine.ListOptions{}, []string{"... a/", "... b-1/", "b-2", "c", "... d/", "... e/"}},
		{engine.ListOptions{Prefix: "a"}, []string{"... a/"}},
		{engine.ListOptions{Prefix: "a/"}, []string{"a/b", "... a/c d/"}},
		{engine.ListOptions{Prefix: "a/c d/"}, []string{"a/c d/e", "a/c d/f"}},
		{engine.ListOptions{Prefix: "b-"}, []string{"... b-1/", "b-2"}},
		{engine.ListOptions{Prefix: "e/"}, []string{"e/"}},
		{engine.ListOptions{Prefix: "none"}, nil},
		{engine.ListOptions{StartAfter: "b-2"}, []string{"c", "... d/", "... e/"}},
		{engine.ListOptions{StartAfter: "c"}, []string{"... d/", "... e/"}},
		{engine.ListOptions{Prefix: "a/", StartAfter: "a/b"}, []string{"... a/c d/"}},
	} {
		x.opts.Delimiter = "/"
		lists(t, s, x.opts, x.want...)
	}
	h.run(t, "ListDelimiter/other", func(t *testing.T) {
		lists(t, s, engine.ListOptions{Delimiter: "-"}, "a/b", "a/c d/e", "a/c d/f", "... b-", "c", "d/e/f", "e/")
	})
}

func (h Harness) listVersions(t *testing.T) {
	s, remove := h.versioned(t)
	type want struct {
		key, etag string
		size      int64
		latest    bool
	}
	var wants []want
	add := func(key, etag string, size int) {
		for i := range wants {
			if wants[i].key == key {
				wants[i].latest = false
			}
		}
		wants = append(wants, want{key, etag, int64(size), true})
		time.Sleep(10 * time.Millisecond) // versions and markers are told apart by time
	}
	last := map[string]engine.Condition{}
	for i, key := range []string{"b", "a/b", "a b", "b", "a/b", "-a/b", "c", "-c", "a/b", "b", "b-c", "-b-c", "b-c"} {
		if key, ok := strings.CutPrefix(key, "-"); ok {
			remove(t, key)
			add(key, "", 0)
			delete(last, key)
			continue
		}
		c, ok := last[key]
		if !ok {
			c = engine.IfAbsent()
		}
		w := put(t, s, key, c, fmt.Sprint(key, i), meta())
		last[key] = engine.IfMatch(w.res.ETag)
		add(key, w.res.ETag, len(w.body))
	}
	slices.Reverse(wants)
	slices.SortStableFunc(wants, func(a, b want) int { return cmp.Compare(a.key, b.key) })

	check := func(t *testing.T, opts engine.ListOptions) {
		t.Helper()
		opts.Versions = true
		expect := slices.DeleteFunc(slices.Clone(wants), func(w want) bool {
			return !strings.HasPrefix(w.key, opts.Prefix) || w.key <= opts.StartAfter
		})
		got := list(t, s, opts)
		ids := map[string]bool{}
		for i, l := range got {
			if l.ID == "" || ids[l.Key+l.ID] {
				t.Errorf("list %+v: version id %q of %q is empty or appears twice", opts, l.ID, l.Key)
			}
			ids[l.Key+l.ID] = true
			if l.LastModified.IsZero() || l.DeleteMarker != (l.ETag == "") {
				t.Errorf("list %+v: %+v", opts, l)
			}
			if w := (want{l.Key, l.ETag, l.Size, l.Latest}); i < len(expect) && w != expect[i] {
				t.Errorf("list %+v: entry %d is %+v, want %+v", opts, i, w, expect[i])
			}
		}
		if len(got) != len(expect) {
			t.Errorf("list %+v: %d entries, want %d", opts, len(got), len(expect))
		}
	}
	h.run(t, "ListVersions/all", func(t *testing.T) {
		check(t, engine.ListOptions{})
		for range s.List(t.Context(), engine.ListOptions{Versions: true}) {
			break
		}
	})
	h.run(t, "ListVersions/prefix", func(t *testing.T) {
		for _, prefix := range []string{"b", "b-", "a/b", "a/b/", "none"} {
			check(t, engine.ListOptions{Prefix: prefix})
		}
	})
	h.run(t, "ListVersions/start-after", func(t *testing.T) {
		for _, key := range []string{"a/b", "a b", "b", "b-c", "a0", "c"} {
			check(t, engine.ListOptions{StartAfter: key})
		}
		check(t, engine.ListOptions{Prefix: "b", StartAfter: "b"})
	})
	for _, l := range lists(t, s, engine.ListOptions{}, "a b", "a/b", "b", "b-c") {
		if l.ID != "" || l.Latest || l.DeleteMarker {
			t.Errorf("a listing without versions: %+v", l)
		}
	}
}

// listMetadata: the listed metadata matches the object's.
func (h Harness) listMetadata(t *testing.T) {
	s := h.Open(t)
	ws := map[string]written{}
	for key, hd := range map[string]engine.Headers{
		"plain":  meta(),
		"record": meta(engine.RecordKey, "r1:00000000000000a1:a/b-c_d.e:00000000000000000001:0000000001:0123456789abcdef0123456789abcdef:l:01234567"),
		"many":   meta("a-b", "1, 2", "c", `<&>"'`, "content-type", "not the header of that name"),
		"a b/c":  {ContentType: "text/csv", CacheControl: "no-store", ContentLanguage: "de", Metadata: map[string]string{"n": "1"}},
	} {
		ws[key] = put(t, s, key, engine.IfAbsent(), key, hd)
	}
	for _, versions := range []bool{false, true} {
		for _, l := range lists(t, s, engine.ListOptions{Metadata: true, Versions: versions}, "a b/c", "many", "plain", "record") {
			want := ws[l.Key].h.Metadata
			if l.ETag != ws[l.Key].res.ETag {
				t.Errorf("list (versions: %t): ETag %s of %q, want %s", versions, l.ETag, l.Key, ws[l.Key].res.ETag)
			}
			if l.Metadata != nil && !maps.Equal(l.Metadata, want) {
				t.Errorf("list (versions: %t): metadata of %q is %v, want %v", versions, l.Key, l.Metadata, want)
			}
			if h.ListsMetadata && l.Metadata == nil && len(want) > 0 {
				t.Errorf("list (versions: %t): no metadata for %q, but the harness says that listings include it", versions, l.Key)
			}
		}
	}
	lists(t, s, engine.ListOptions{Metadata: true, Delimiter: "/"}, "... a b/", "many", "plain", "record")
}

// listPages: a listing resumes where its last page ended, even in the middle of a key's
// versions.
func (h Harness) listPages(t *testing.T) {
	if h.PageSize == 0 {
		t.Skip("left out: the harness names no page size")
	}
	s := h.Open(t)
	remove := func(*testing.T, string) {}
	if h.Versioned != nil {
		s, remove = h.Versioned(t)
	}
	// Each prefix has four keys, and a page must end in the middle of one.
	var keys, folders []string
	for i := range h.PageSize + 5 {
		keys = append(keys, fmt.Sprintf("a b+%04d/%d%%", i/4, i))
	}
	slices.Sort(keys)
	for _, key := range keys {
		folder, _, _ := strings.Cut(key, "/")
		folders = append(folders, "... "+folder+"/")
	}
	folders = slices.Compact(folders)
	var wg sync.WaitGroup
	todo := make(chan string, len(keys))
	for _, key := range keys {
		todo <- key
	}
	close(todo)
	for range 8 {
		wg.Go(func() {
			for key := range todo {
				if _, err := s.Put(t.Context(), key, request(engine.IfAbsent(), nil, meta())); err != nil {
					t.Errorf("put %q: %v", key, err)
				}
			}
		})
	}
	wg.Wait()
	lists(t, s, engine.ListOptions{}, keys...)
	lists(t, s, engine.ListOptions{StartAfter: keys[1]}, keys[2:]...)
	lists(t, s, engine.ListOptions{Prefix: "a ", Delimiter: "/"}, folders...)
	if h.Versioned == nil {
		lists(t, s, engine.ListOptions{Versions: true}, keys...)
		return
	}
	// With its three versions and a marker this key spans the end of the first page.
	at := h.PageSize - 2
	obj, err := s.Head(t.Context(), keys[at], engine.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c := engine.IfMatch(obj.ETag)
	for i := range 2 {
		w := put(t, s, keys[at], c, fmt.Sprint(i), meta())
		c = engine.IfMatch(w.res.ETag)
	}
	remove(t, keys[at])
	lists(t, s, engine.ListOptions{Versions: true}, slices.Insert(slices.Clone(keys), at, keys[at], keys[at], keys[at])...)
	lists(t, s, engine.ListOptions{}, slices.Delete(slices.Clone(keys), at, at+1)...)
}

func (h Harness) listCancelled(t *testing.T) {
	s := h.Open(t)
	for _, key := range []string{"a", "b", "c"} {
		put(t, s, key, engine.IfAbsent(), "x", meta())
	}
	for _, versions := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		var keys []string
		var errs []error
		for l, err := range s.List(ctx, engine.ListOptions{Versions: versions}) {
			cancel() // noticed at the next entry, although that was already fetched
			if err != nil {
				errs = append(errs, err)
			} else {
				keys = append(keys, l.Key)
			}
		}
		cancel()
		if !slices.Equal(keys, []string{"a"}) || len(errs) != 1 || !errors.Is(errs[0], context.Canceled) {
			t.Errorf("list (versions: %t), cancelled at the first entry: %q, then %v", versions, keys, errs)
		}
		n := 0
		for l, err := range s.List(ctx, engine.ListOptions{Versions: versions}) {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("list (versions: %t) under a done context: %+v %v", versions, l, err)
			}
			n++
		}
		if n != 1 {
			t.Errorf("list (versions: %t) under a done context yielded %d times, want once, the error", versions, n)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.Tags(ctx, "a", "")
	refused(t, err, context.Canceled)
}
