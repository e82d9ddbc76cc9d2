package engine_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/s3fence/s3fence/internal/engine"
)

// The vectors of docs/internals/protocol.md. Other languages are written against them.
func TestTextVectors(t *testing.T) {
	const (
		wantToken  = "f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde"
		wantRecord = "r1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:0000000001:00000000000000000000000000000007:l:9721fc3d"
	)
	if got := token(t, 48).String(); got != wantToken {
		t.Errorf("token\n got %s\nwant %s", got, wantToken)
	}
	r := engine.Record{Issuer: testIssuer, Scope: "nightly/report", Number: 48, Sequence: 1, WriteID: testWriteID, State: engine.Live}
	if got := r.String(); got != wantRecord {
		t.Errorf("record\n got %s\nwant %s", got, wantRecord)
	}
}

func genToken(t *rapid.T) engine.Token {
	var id engine.IssuerID
	copy(id[:], rapid.SliceOfN(rapid.Byte(), 8, 8).Draw(t, "issuer"))
	scope := rapid.StringMatching(`[A-Za-z0-9._/-]{1,128}`).Draw(t, "scope")
	tok, err := engine.NewToken(id, scope, rapid.Int64Range(1, math.MaxInt64).Draw(t, "number"))
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

func genRecord(t *rapid.T) engine.Record {
	tok := genToken(t)
	r := engine.Record{
		Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(),
		Sequence: rapid.Int64Range(1, engine.MaxSequence).Draw(t, "sequence"),
		State:    rapid.SampledFrom([]engine.State{engine.Live, engine.Deleted}).Draw(t, "state"),
	}
	copy(r.WriteID[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "write id"))
	return r
}

func TestTokenRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := genToken(t)
		got, err := engine.ParseToken(want.String())
		if err != nil || got != want {
			t.Fatalf("%s: got %v, %v", want, got, err)
		}
	})
}

func TestRecordRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := genRecord(t)
		got, err := engine.ParseRecord(want.String())
		if err != nil || got != want {
			t.Fatalf("%s: got %v, %v", want, got, err)
		}
	})
}

// mutations yields every truncation at either end, and every text that is one
// edit away: a character changed, taken out, put in, or swapped with the next.
func mutations(s string, yield func(string)) {
	for i := range len(s) {
		yield(s[:i])
		yield(s[i+1:])
		yield(s[:i] + s[i+1:])
	}
	for i := range len(s) + 1 {
		for c := range 256 {
			yield(s[:i] + string([]byte{byte(c)}) + s[i:])
			if i < len(s) && s[i] != byte(c) {
				yield(s[:i] + string([]byte{byte(c)}) + s[i+1:])
			}
		}
		if i+1 < len(s) && s[i] != s[i+1] {
			yield(s[:i] + s[i+1:i+2] + s[i:i+1] + s[i+2:])
		}
	}
}

func TestEveryEditOfATokenIsRefused(t *testing.T) {
	for _, n := range []int64{1, 48, 1 << 53, math.MaxInt64} {
		mutations(token(t, n).String(), func(s string) {
			tok, err := engine.ParseToken(s)
			want := engine.ErrMalformedToken
			if s == "" {
				want = engine.ErrMissingToken
			}
			if !errors.Is(err, want) || engine.ReasonOf(err) != want || !tok.IsZero() {
				t.Fatalf("%q: got %v, %v, want %v", s, tok, err, want)
			}
		})
	}
}

func TestEveryEditOfARecordIsRefused(t *testing.T) {
	r := engine.Record{Issuer: testIssuer, Scope: "a", Number: 48, Sequence: 3, WriteID: testWriteID, State: engine.Live}
	mutations(r.String(), func(s string) {
		got, err := engine.ParseRecord(s)
		if engine.ReasonOf(err) != engine.ErrCorruptRecord || got != (engine.Record{}) {
			t.Fatalf("%q: got %v, %v", s, got, err)
		}
	})
}

func TestTextsSortByFence(t *testing.T) {
	var texts []string
	for _, n := range []int64{1, 2, 9, 10, 99, 1 << 40, math.MaxInt64} {
		for _, seq := range []int64{1, 2, 10, engine.MaxSequence} {
			texts = append(texts, engine.Record{Issuer: testIssuer, Scope: "s", Number: n, Sequence: seq, State: engine.Live}.String())
		}
	}
	if !slices.IsSorted(texts) {
		t.Errorf("not sorted: %q", texts)
	}
}

func TestNewTokenRefuses(t *testing.T) {
	for _, tt := range []struct {
		scope  string
		number int64
	}{
		{"", 1}, {strings.Repeat("a", 129), 1}, {"a b", 1}, {"a:b", 1}, {"é", 1}, {"a\x00", 1}, {"a", 0}, {"a", -1}, {"a", math.MinInt64},
	} {
		if tok, err := engine.NewToken(testIssuer, tt.scope, tt.number); !errors.Is(err, engine.ErrInvalid) || !tok.IsZero() {
			t.Errorf("%q %d: got %v, %v", tt.scope, tt.number, tok, err)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add("f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde")
	f.Add("")
	f.Add("48")
	f.Fuzz(func(t *testing.T, s string) {
		if tok, err := engine.ParseToken(s); err == nil && tok.String() != s {
			t.Fatalf("%q read as %q", s, tok)
		}
	})
}

func FuzzParseRecord(f *testing.F) {
	f.Add(engine.Record{Issuer: testIssuer, Scope: "s", Number: 1, Sequence: 1, State: engine.Live}.String())
	f.Add("r1:::::::")
	f.Fuzz(func(t *testing.T, s string) {
		if r, err := engine.ParseRecord(s); err == nil && r.String() != s {
			t.Fatalf("%q read as %q", s, r)
		}
	})
}

// No counter has an issuer id of zeros: a token with one was made up, or lost its id.
func TestTokenZeroIssuer(t *testing.T) {
	if tok, err := engine.NewToken(engine.IssuerID{}, "s", 1); !errors.Is(err, engine.ErrInvalid) || !tok.IsZero() {
		t.Errorf("NewToken: %v, %v", tok, err)
	}
	// Well-formed but for the id: the check is that of the text.
	text := "f1:0000000000000000:s:00000000000000000001:"
	text += fmt.Sprintf("%08x", crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli)))
	if tok, err := engine.ParseToken(text); !errors.Is(err, engine.ErrMalformedToken) || !tok.IsZero() || !strings.Contains(err.Error(), "all digits are zero") {
		t.Errorf("ParseToken: %v, %v", tok, err)
	}
}

func TestScopes(t *testing.T) {
	const allowed = "-./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz"
	var got []byte
	for c := range 256 {
		if engine.CheckScope("a"+string([]byte{byte(c)})) == nil {
			got = append(got, byte(c))
		}
	}
	if string(got) != allowed {
		t.Errorf("allowed are %q", got)
	}
	if err := engine.CheckScope(strings.Repeat("a", 128)); err != nil {
		t.Error(err)
	}
}

func TestIDs(t *testing.T) {
	issuer, err := engine.NewIssuerID(strings.NewReader("\x01\x02\x03\x04\x05\x06\x07\xff rest"))
	if err != nil || issuer.String() != "01020304050607ff" {
		t.Errorf("%s, %v", issuer, err)
	}
	write, err := engine.NewWriteID(strings.NewReader("0123456789abcdef rest"))
	if err != nil || write.String() != "30313233343536373839616263646566" || write.IsZero() || !(engine.WriteID{}).IsZero() {
		t.Errorf("%s, %v", write, err)
	}
	if _, err := engine.NewIssuerID(strings.NewReader("1234567")); err == nil {
		t.Error("an issuer id of 7 bytes")
	}
	if _, err := engine.NewWriteID(strings.NewReader("0123456789abcde")); err == nil {
		t.Error("a write id of 15 bytes")
	}
	for _, text := range []string{"", "01020304050607f", "01020304050607ff0", "01020304050607FF", "01020304050607fg"} {
		if id, err := engine.ParseIssuerID(text); err == nil {
			t.Errorf("%q is read as %s", text, id)
		}
	}
}

func TestFenceText(t *testing.T) {
	for text, f := range map[string]engine.Fence{"48": {Number: 48, Sequence: 1}, "48.3": {Number: 48, Sequence: 3}} {
		if f.String() != text {
			t.Errorf("%+v is written %s, not %s", f, f, text)
		}
	}
	if l, d := engine.Live.String(), engine.Deleted.String(); l != "live" || d != "deleted" {
		t.Errorf("the states are %s and %s", l, d)
	}
	tok := token(t, 48)
	text, err := tok.MarshalText()
	var back engine.Token
	if err := errors.Join(err, back.UnmarshalText(text)); err != nil || back != tok {
		t.Errorf("%s: %v, %v", text, back, err)
	}
	if err := back.UnmarshalText(text[1:]); !errors.Is(err, engine.ErrMalformedToken) {
		t.Error(err)
	}
	if (engine.Token{}).String() != "" {
		t.Error("no token has a text")
	}
}
