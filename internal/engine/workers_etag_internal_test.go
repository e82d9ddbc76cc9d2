package engine

import (
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A shared scope admits a write only if it can tell whether the write's ETag is one that an open attempt names.
func TestWritesWhoseETagIsPredictable(t *testing.T) {
	for name, tt := range map[string]struct {
		spec writeSpec
		want bool
	}{
		"a put":              {writeSpec{op: OpPut}, true},
		"a stream":           {writeSpec{op: OpPut, sender: &bodySender{stream: &stream{}}}, true},
		"a large copy":       {writeSpec{op: OpPut, sender: &copySender{origin: &copyOrigin{}}}, true},
		"an edit":            {writeSpec{op: OpPut, sender: &editSender{}, uniqueBytes: true}, true},
		"a delete":           {deleteSpec(DeleteOptions{}, &bodilessSender{}), true},
		"a copy onto itself": {writeSpec{op: OpPut, sender: &copySender{}}, false},
		"any other request":  {writeSpec{op: OpPut, sender: &bodilessSender{}}, false},
	} {
		if got := hasPredictableETag(tt.spec); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// Only a body that is sent in one PUT, and that another write can have too, gets an ETag that can recur.
func TestETagThatAWriteProposes(t *testing.T) {
	const ofA = "0cc175b9c0f1b6a831c399e269772661"
	a := Bytes([]byte("a"))
	for name, tt := range map[string]struct {
		spec      writeSpec
		body      Body
		uniqueKey bool
		want      string
	}{
		"a put":                   {body: a, want: ofA},
		"a stream that was short": {spec: writeSpec{sender: &bodySender{}}, body: a, want: ofA},
		"an unread stream":        {spec: writeSpec{sender: &bodySender{stream: &stream{}}}},
		"a body in parts":         {body: ReaderAt(failingSource{}, rules.MinRandomPartsSize)},
		"a large copy":            {spec: writeSpec{sender: &copySender{origin: &copyOrigin{}}}},
		"unique bytes":            {spec: writeSpec{uniqueBytes: true}, body: a},
		"a unique key":            {body: a, uniqueKey: true},
	} {
		w := &itemWrite{write: begun(unaskedStore{}, nil)}
		w.spec, w.body, w.opts.UniqueKey = tt.spec, tt.body, tt.uniqueKey
		if got, err := w.propose(t.Context()); err != nil || got.etag != tt.want {
			t.Errorf("%s: got %q and %v, want %q", name, got.etag, err, tt.want)
		}
	}
	if w := (&itemWrite{write: &write{body: ReaderAt(nil, rules.MinRandomPartsSize-1)}}); !w.isOnePut() {
		t.Error("the largest body for one PUT is sent in parts")
	}
}
