package storesuite

import (
	"encoding/base64"
	"hash"
	"hash/crc32"
	"mime"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func (h Harness) metadataReplaced(t *testing.T) {
	s := h.Open(t)
	old := meta("old", "1", "both", "1")
	old.ContentLanguage = "de"
	old.CacheControl = "no-store"
	w := put(t, s, "k", engine.IfAbsent(), "x", old)
	w = put(t, s, "k", engine.IfMatch(w.res.ETag), "y", meta("both", "2", "new", "2"))
	stands(t, s, "k", w)
}

// metadata: an entry is rejected, or returned unchanged but for the encoding of RFC 2047.
func (h Harness) metadata(t *testing.T) {
	for name, kv := range map[string][2]string{
		"header-name":     {"content-type", "not the header of that name"},
		"punctuated-key":  {"a.b_c~d", "x"},
		"upper-case":      {"Upper", "x"},
		"empty":           {"empty", ""},
		"spaces-inside":   {"k", "a  b   c"},
		"spaces-outside":  {"k", " a "},
		"comma":           {"k", "a, b,c"},
		"latin":           {"k", "caf\u00e9"},
		"emoji":           {"k", "\U0001F600"},
		"encoded-word":    {"k", "=?utf-8?q?caf=C3=A9?="},
		"newline":         {"k", "a\nx-amz-meta-b: c"},
		"tab":             {"k", "a\tb"},
		"space-in-key":    {"a b", "x"},
		"colon-in-key":    {"a:b", "x"},
		"non-ascii-key":   {"caf\u00e9", "x"},
		"empty-key":       {"", "x"},
		"percent-encoded": {"k", "%41+%2B"},
	} {
		h.run(t, "Metadata/"+name, func(t *testing.T) {
			s := h.Open(t)
			ours := meta(kv[0], kv[1], "other", "1")
			res, err := s.Put(t.Context(), "k", request(engine.IfAbsent(), []byte("x"), ours))
			if err != nil {
				refused(t, err, engine.ErrRejected, engine.ErrInvalid)
				t.Logf("metadata %q is refused: %v", kv, err)
				absent(t, s, "k")
				return
			}
			if o, err := s.Head(t.Context(), "k", engine.HeadOptions{}); err == nil {
				got, gotErr := new(mime.WordDecoder).DecodeHeader(o.Metadata[kv[0]])
				if want, err := new(mime.WordDecoder).DecodeHeader(kv[1]); err == nil && gotErr == nil && got == want {
					ours = meta(kv[0], o.Metadata[kv[0]], "other", "1")
				}
			}
			stands(t, s, "k", written{[]byte("x"), ours, res})
		})
	}
}

// Keys, each with keys that a store or an SDK might mistake it for.
var keys = []struct {
	name, key  string
	neighbours []string
}{
	{"plain", "foo/bar.csv", []string{"foo", "foo/", "bar.csv"}},
	{"lead", "/lead", []string{"lead", "//lead"}},
	{"lead-two", "//foo", []string{"foo", "/foo"}},
	{"double", "foo//bar", []string{"foo/bar", "foo/", "foo///bar"}},
	{"dot-dot", "a/../b", []string{"b", "a/b", "/b"}},
	{"dot-dot-out", "../../x", []string{"x", "../x"}},
	{"dot", "a/./b", []string{"a/b", "a//b"}},
	{"dots-only", "..", []string{".", "../"}},
	{"folder", "dir/", []string{"dir", "dir//"}},
	{"space", "a b  c", []string{"a+b++c", "a%20b%20%20c", "a b c"}},
	{"space-end", "a /b ", []string{"a /b", "a/b"}},
	{"plus", "a+b", []string{"a b", "a%2Bb"}},
	{"caret", "a^b", []string{"a%5Eb"}},
	{"percent", "100%", []string{"100", "100%25"}},
	{"percent-hex", "a%2Fb", []string{"a/b", "a%252Fb"}},
	{"percent-zz", "a%zzb", []string{"a%25zzb"}},
	{"question", "a?b=c", []string{"a", "a%3Fb=c"}},
	{"version-query", "a?versionId=null", []string{"a"}},
	{"hash", "a#b", []string{"a", "a%23b"}},
	{"ampersand", "a&b=c&d", []string{"a", "a&amp;b=c&amp;d"}},
	{"punctuation", `!"$'()*,:;<>@[]{}|~` + "`", nil},
	{"backslash", `a\b`, []string{"a/b"}},
	{"composed", "caf\u00e9", []string{"cafe\u0301", "cafe"}},
	{"decomposed", "cafe\u0301", []string{"caf\u00e9", "cafe"}},
	{"emoji", "\U0001F600/\U0001F469\u200d\U0001F4BB", nil},
	{"case", "Key", []string{"key", "KEY"}},
	{"control", "a\x01b", []string{"ab"}},
	{"newline", "a\nb", []string{"ab", "a b", "a"}},
	{"dot-files", ".s3fence/scopes/x.json", []string{"s3fence/scopes/x.json"}},
	{"long", strings.Repeat("0123456789abcde/", 63) + "0123456789abcdef", nil},
	{"long-segment", strings.Repeat("k", 255), []string{strings.Repeat("k", 254)}},
	{"longest-segment", strings.Repeat("k", 1024), []string{strings.Repeat("k", 255)}},
}

// keys: a key is returned unchanged or is rejected. It never ends up as a different key.
func (h Harness) keys(t *testing.T) {
	for _, k := range keys {
		h.run(t, "Keys/"+k.name, func(t *testing.T) {
			s := h.Open(t)
			ours := meta("key-number", k.name)
			res, err := s.Put(t.Context(), k.key, request(engine.IfAbsent(), []byte(k.name), ours))
			gone := k.neighbours
			if err != nil {
				refused(t, err, engine.ErrRejected, engine.ErrInvalid)
				t.Logf("key %.60q is refused: %v", k.key, err)
				gone = append(slices.Clone(gone), k.key)
			} else {
				w := written{[]byte(k.name), ours, res}
				stands(t, s, k.key, w)
				_, err = s.Put(t.Context(), k.key, request(engine.IfAbsent(), []byte("no"), meta()))
				refused(t, err, engine.ErrPreconditionFailed)
				w = put(t, s, k.key, engine.IfMatch(w.res.ETag), k.name+" again", ours)
				stands(t, s, k.key, w)
				for v, err := range engine.Versions(t.Context(), s, k.key) {
					if err != nil {
						t.Errorf("versions: %v", err)
					} else if v.Latest && v.ETag != w.res.ETag {
						t.Errorf("versions: ETag %s, want %s", v.ETag, w.res.ETag)
					}
				}
			}
			for _, n := range gone {
				_, err := s.Head(t.Context(), n, engine.HeadOptions{})
				refused(t, err, engine.ErrNotFound, engine.ErrRejected, engine.ErrInvalid)
			}
		})
	}
	for name, key := range map[string]string{
		"empty": "", "too-long": strings.Repeat("k", 1025), "not-utf8": "a\xffb",
	} {
		h.run(t, "Keys/"+name, func(t *testing.T) {
			s := h.Open(t)
			_, err := s.Put(t.Context(), key, request(engine.IfAbsent(), []byte("x"), meta()))
			refused(t, err, engine.ErrRejected, engine.ErrInvalid)
			_, err = s.Head(t.Context(), key, engine.HeadOptions{})
			refused(t, err, engine.ErrRejected, engine.ErrInvalid, engine.ErrNotFound)
		})
	}
}

// sameBytes overwrites an object with identical content, and returns the ETags.
func sameBytes(t *testing.T, s engine.Store, sse string) (a, b engine.PutResult) {
	t.Helper()
	req := request(engine.IfAbsent(), []byte("same"), meta("n", "1"))
	req.SSE = sse
	a, err := s.Put(t.Context(), "k", req)
	if err != nil {
		t.Fatal(err)
	}
	req.Condition = engine.IfMatch(a.ETag)
	req.Headers = meta("n", "2")
	b, err = s.Put(t.Context(), "k", req)
	if err != nil {
		t.Fatal(err)
	}
	stands(t, s, "k", written{[]byte("same"), meta("n", "2"), b})
	return a, b
}

func (h Harness) etags(t *testing.T) {
	s := h.Open(t)
	a, b := sameBytes(t, s, "")
	switch {
	case h.UniqueETags && a.ETag == b.ETag:
		t.Errorf("the same bytes got the same ETag %s twice; unique ones are claimed", a.ETag)
	case !h.UniqueETags && a.ETag != b.ETag:
		t.Errorf("the same bytes got ETags %s and %s; unique ones are not claimed", a.ETag, b.ETag)
	}
}

func (h Harness) sse(t *testing.T) {
	if h.SSE == "" {
		t.Skip("the harness names no encryption")
	}
	s := h.Open(t)
	a, b := sameBytes(t, s, h.SSE)
	if a.ETag == b.ETag {
		t.Errorf("with %s, the same bytes got the same ETag %s twice", h.SSE, a.ETag)
	}
	if a.SSE != "" && a.SSE != h.SSE {
		t.Errorf("put: encryption %q, asked for %q", a.SSE, h.SSE)
	}
	head, err := s.Head(t.Context(), "k", engine.HeadOptions{})
	if err != nil || head.SSE != h.SSE {
		t.Errorf("head: encryption %q %v, asked for %q", head.SSE, err, h.SSE)
	}
}

func (h Harness) checksum(t *testing.T) {
	s := h.Open(t)
	w := put(t, s, "k", engine.IfAbsent(), "123456789", meta())
	obj, err := s.Head(t.Context(), "k", engine.HeadOptions{Checksum: true})
	if err != nil {
		t.Fatal(err)
	}
	same(t, "head", obj, w)
	got, body, err := s.Get(t.Context(), "k", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := body.Close(); err != nil || got.Checksum != obj.Checksum {
		t.Errorf("get: checksum %+v %v, head %+v", got.Checksum, err, obj.Checksum)
	}
	var sum hash.Hash
	switch obj.Checksum.Algorithm {
	case "CRC32":
		sum = crc32.NewIEEE()
	case "CRC32C":
		sum = crc32.New(crc32.MakeTable(crc32.Castagnoli))
	default:
		t.Logf("checksum %+v is not compared", obj.Checksum)
		return
	}
	_, _ = sum.Write(w.body)
	if want := base64.StdEncoding.EncodeToString(sum.Sum(nil)); obj.Checksum.Value != want {
		t.Errorf("checksum %+v, want %s", obj.Checksum, want)
	}
}
