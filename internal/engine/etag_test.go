package engine

import (
	"context"
	"strings"
	"testing"
)

// Checks the table of ETag kinds, and that the MD5 of the bytes is never judged unique.
func TestETagKinds(t *testing.T) {
	const md5OfX = `"9dd4e461268c8034f5c8564e155c67a6"`
	var plain, unique, repeats, byDefault = etagFacts{}, etagFacts{allUnique: true}, etagFacts{kmsRepeats: true}, etagFacts{sse: "aws:kms"}
	for _, tt := range []struct {
		name    string
		e       etagFacts
		f       etagFactors
		want    ETagKind
		lasting bool // with an ETag that is not the MD5
	}{
		{"plain", plain, etagFactors{}, ETagRepeatable, false},
		{"AES256", plain, etagFactors{sse: "AES256"}, ETagRepeatable, false},
		{"own bytes", plain, etagFactors{uniqueBytes: true}, ETagUnique, false},
		{"KMS", plain, etagFactors{sse: "aws:kms"}, ETagUnique, true},
		{"KMS, two layers", plain, etagFactors{sse: "aws:kms:dsse"}, ETagUnique, true},
		{"KMS that repeats", repeats, etagFactors{sse: "aws:kms"}, ETagRepeatable, false},
		{"KMS that repeats, salted", repeats, etagFactors{sse: "aws:kms", randomParts: true}, ETagSalted, true},
		{"salted", plain, etagFactors{randomParts: true}, ETagSalted, true},
		{"salted with KMS", plain, etagFactors{sse: "aws:kms", randomParts: true}, ETagUnique, true},
		{"a store of unique ETags", unique, etagFactors{}, ETagUnique, true},
		{"KMS by default", byDefault, etagFactors{}, ETagUnique, true},
		{"AES256 where KMS is the default", byDefault, etagFactors{sse: "AES256"}, ETagRepeatable, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := tt.e.withDefaultSSE(tt.f)
			if got := tt.e.kind(f); got != tt.want {
				t.Errorf("%s, want %s", got, tt.want)
			}
			class := tt.e.classOf(t.Context(), `"0123456789abcdef0123456789abcdef"`, Bytes([]byte("x")), f)
			if class.kind != tt.want || class.lasting != tt.lasting || class.notUnique {
				t.Errorf("judged %+v", class)
			}
			class = tt.e.classOf(t.Context(), md5OfX, Bytes([]byte("x")), f)
			if notUnique := tt.want == ETagUnique && !tt.f.uniqueBytes; class.notUnique != notUnique || notUnique && (class.kind != ETagRepeatable || class.lasting) {
				t.Errorf("the MD5 judged %+v", class)
			}
		})
	}
	// The store may use a different encryption from the requested one.
	for _, forms := range [][]etagFactors{{{}, {sse: "aws:kms"}}, {{sse: "aws:kms"}, {}}, {{randomParts: true}, {randomParts: true, sse: "aws:kms"}}} {
		if class := plain.classOf(t.Context(), `"e-2"`, Bytes(nil), forms...); class.kind != ETagUnique || !class.lasting {
			t.Errorf("%+v: %+v", forms, class)
		}
	}
}

func TestETagForms(t *testing.T) {
	const md5OfX = "9dd4e461268c8034f5c8564e155c67a6"
	plain, unique, repeats := etagFacts{}, etagFacts{allUnique: true}, etagFacts{kmsRepeats: true}
	fenced := Headers{Metadata: map[string]string{RecordKey: "r1:"}}
	for _, tt := range []struct {
		name    string
		e       etagFacts
		object  Object
		unique  bool
		guessed ETagKind
	}{
		{"one PUT", plain, Object{ETag: `"` + md5OfX + `"`, Headers: fenced}, false, ETagRepeatable},
		{"a store of unique ETags", unique, Object{ETag: md5OfX}, false, ETagRepeatable},
		{"KMS", plain, Object{ETag: md5OfX, SSE: "aws:kms"}, true, ETagRepeatable},
		{"KMS that repeats", repeats, Object{ETag: md5OfX, SSE: "aws:kms:dsse"}, false, ETagRepeatable},
		{"parts cut by a guard", plain, Object{ETag: `"` + md5OfX + `-2"`, Headers: fenced}, true, ""},
		{"one part", plain, Object{ETag: `"` + md5OfX + `-1"`, Headers: fenced}, false, ""},
		{"parts cut by others", plain, Object{ETag: md5OfX + "-2"}, false, ""},
		{"no hash", plain, Object{ETag: `"0x8DC"`}, false, ETagUnique},
	} {
		if got := tt.e.looksUnique(tt.object); got != tt.unique {
			t.Errorf("%s: unique %v", tt.name, got)
		}
		if got := guessETagKind(tt.object.ETag); got != tt.guessed {
			t.Errorf("%s: looks %q", tt.name, got)
		}
	}
	for etag, want := range map[string]bool{
		md5OfX: true, `"` + md5OfX + `"`: true, strings.ToUpper(md5OfX): true,
		md5OfX + "-1": false, md5OfX[1:]: false, "0" + md5OfX[1:]: false,
	} {
		if got := isMD5(t.Context(), etag, Bytes([]byte("x"))); got != want {
			t.Errorf("%s is the MD5 of x: %v", etag, got)
		}
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if isMD5(canceled, "d41d8cd98f00b204e9800998ecf8427e", Bytes([]byte("x"))) { // the empty MD5
		t.Error("bytes that were not read have an MD5")
	}
	if !sameETag(`"a"`, "a") || sameETag(`"a"`, `"b"`) {
		t.Error("ETags are compared with their quotes, or not at all")
	}
	// Bytes that carry the write id make an ETag unique, whatever the other forms say.
	if class := plain.classOf(t.Context(), md5OfX, Bytes([]byte("x")), etagFactors{randomParts: true}, etagFactors{uniqueBytes: true}); class != (etagClass{kind: ETagUnique}) {
		t.Errorf("own bytes: %+v", class)
	}
}

func TestETagFolderMarker(t *testing.T) {
	if !IsFolderMarker("a/", 0) || IsFolderMarker("a/", 1) || IsFolderMarker("a", 0) {
		t.Error("a marker is empty, and its key ends in a slash")
	}
}
