package engine

import (
	"context"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
)

// TestCheckPut: the limits of what a write may ask for, to the byte.
func TestCheckPut(t *testing.T) {
	const room = MaxMetadata - len(metadataPrefix) - 1 - len(metadataPrefix) - len(RecordKey)
	record := Record{Scope: "nightly", Sequence: 1, State: Live}
	full := func(n int) Headers {
		return Headers{Metadata: map[string]string{"a": strings.Repeat("x", room-len(record.String())+n)}}
	}
	for _, tt := range []struct {
		key  string
		opts *PutOptions
		says string // "" for nothing
	}{
		{"k", nil, ""},
		{"", nil, "the key is empty"},
		{OwnPrefix + "k", nil, "reserved for s3fence"},
		{"k", &PutOptions{Sequence: -1}, "sequence -1"},
		{"k", &PutOptions{Sequence: MaxSequence}, ""},
		{"k", &PutOptions{Sequence: MaxSequence + 1}, "sequence"},
		{"k", &PutOptions{PartSize: MinPart - 1}, "part size"},
		{"k", &PutOptions{PartSize: MinPart}, ""},
		{"k", &PutOptions{PartSize: MaxSinglePart}, ""},
		{"k", &PutOptions{PartSize: MaxSinglePart + 1}, "part size"},
		{"k", &PutOptions{Concurrency: -1}, "-1 parts"},
		{"k", &PutOptions{SSE: "aws:kms", SSEKMSKeyID: "x"}, ""},
		{"k", &PutOptions{SSE: "AES256", SSEKMSKeyID: "x"}, "a KMS key"},
		{"k", &PutOptions{Tags: map[string]string{"": "x"}}, "a tag has no name"},
		{"k", &PutOptions{Headers: full(0)}, ""},
		{"k", &PutOptions{Headers: full(1)}, "metadata takes 2049 bytes"},
	} {
		err := CheckPut("nightly", tt.key, tt.opts)
		if tt.says == "" && err != nil || tt.says != "" && (!errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), tt.says)) {
			t.Errorf("%q, %+v: got %v, want %q", tt.key, tt.opts, err, tt.says)
		}
	}
}

// A lastCompletion is an Observer that keeps the last Completion.
type lastCompletion struct{ Completion }

func (l *lastCompletion) Begin(ctx context.Context, _ Operation) (context.Context, func(Completion)) {
	return ctx, func(c Completion) { l.Completion = c }
}

// TestWriteNotBegun checks the result of a write that fails before its first request.
func TestWriteNotBegun(t *testing.T) {
	tok, err := NewToken(IssuerID{1}, "s", 5)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		tok  Token
		kind writeSpec
		body Body
		opts PutOptions
		want error // compared whole
		says string
	}{
		"no token": {want: &Refusal{Reason: ErrMissingToken, Key: "k", URL: "s3://here/k", Cures: []Cure{{Kind: CureTakeToken}}}},
		"no id":    {tok: tok, says: "put s3://here/k: " + io.ErrUnexpectedEOF.Error()},
		"no size":  {tok: tok, body: ReaderAt(strings.NewReader(""), -1), opts: PutOptions{WriteID: WriteID{1}}, says: "put s3://here/k: " + invalid("the body is -1 bytes; s3fence writes objects of at most 5497558138880").Error()},
	} {
		store, last := &answeringStore{}, &lastCompletion{}
		g := New(store, &Options{Rand: strings.NewReader("short"), Observer: last})
		tt.kind.verb = "put"
		res, err := g.write(t.Context(), tt.tok, "k", tt.kind, tt.body, tt.opts)
		if tt.want != nil && !reflect.DeepEqual(err, tt.want) || tt.want == nil && (err == nil || err.Error() != tt.says) || store.asked != 0 {
			t.Errorf("%s: got %v after %d requests", name, err, store.asked)
		}
		if res.Key != "k" || res.URL != "s3://here/k" || !reflect.DeepEqual(last.Result, res) {
			t.Errorf("%s: observed %+v, want %+v", name, last.Result, res)
		}
	}
}
