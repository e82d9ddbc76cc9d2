package pointer_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const (
	arn = "arn:aws:dynamodb:eu-central-1:111122223333:table/fences"
	key = ".s3fence/counters/job.json"
)

var id = engine.IssuerID{0xdb, 0xdb, 0xdb, 1, 2, 3, 4, 5}

func TestOnlyTwoFormatsArePointers(t *testing.T) {
	for format, want := range map[int]bool{2: false, 3: true, 4: true, 5: false} {
		if got := pointer.IsFormat(format); got != want {
			t.Errorf("format %d: got %v", format, got)
		}
	}
}

func TestPointerNamesItsIssuer(t *testing.T) {
	for table, want := range map[string]string{"": "the embedded store", arn: "dynamodb://" + arn} {
		if p := (&pointer.Pointer{Table: table}); p.URL() != want || p.Error() != want {
			t.Errorf("got %q and %q, want %q", p.URL(), p.Error(), want)
		}
	}
}

// Pointers store the fingerprint, so it must not change.
func TestFingerprintIsStableAndIgnoresCase(t *testing.T) {
	for _, endpoint := range []string{"store.test:9000", "Store.Test:9000"} {
		if got := pointer.Fingerprint(endpoint); got != "29f3df029e184e4e" {
			t.Errorf("%s: got %s", endpoint, got)
		}
	}
}

func TestIDShowsThatTheCounterIsInATable(t *testing.T) {
	a, b := pointer.NewID(), pointer.NewID()
	if !pointer.IsID(a) || !pointer.IsID(id) || a == b {
		t.Errorf("the new ids are %v and %v", a, b)
	}
	if other := (engine.IssuerID{0xdb, 0xdb, 1}); pointer.IsID(other) {
		t.Errorf("%v counts as a table's id", other)
	}
}

func TestStoredText(t *testing.T) {
	for name, c := range map[string]struct {
		pointer.Pointer
		format int
	}{
		"exclusive": {pointer.Pointer{Table: arn, Issuer: id, Store: "here"}, 3},
		"shared":    {pointer.Pointer{Table: arn, Issuer: id, Store: "here", Workers: true}, 4},
		"embedded":  {pointer.Pointer{Issuer: id, Store: "here", Workers: true}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			bucket, nonce := mems3.New(), engine.WriteID{7}
			g := engine.New(bucket, &engine.Options{Rand: bytes.NewReader(nonce[:])})
			if written, err := pointer.Write(t.Context(), g, "job", c.Pointer, nil); !written || err != nil {
				t.Fatal(written, err)
			}
			want := fmt.Sprintf(`{"s3fence_counter":%d,"scope":"job","issuer":"dbdbdb0102030405","number":0,"url":"s3://mem/%s","nonce":%q,"table":%q,"store":"here"}`+"\n",
				c.format, key, nonce, c.Table)
			stored := bucket.Newest(key)
			if string(stored.Body) != want || stored.ContentType != "application/json" {
				t.Errorf("stored %q as %q, want %q", stored.Body, stored.ContentType, want)
			}
			c.ETag = stored.ETag
			if got, err := pointer.Parse(stored.Body, stored.ETag); err != nil || *got != c.Pointer {
				t.Errorf("parsed %#v, %v, want %#v", got, err, c.Pointer)
			}
		})
	}
}

func TestParseRefusesADamagedPointer(t *testing.T) {
	for _, c := range []struct{ fields, want string }{
		{`"s3fence_counter":3,"issuer":"dbdbdb0102030405","table":""`, "no table's ARN"},
		{`"s3fence_counter":3,"issuer":"dbdbdb0102030405","table":"fences"`, "no table's ARN"},
		{`"s3fence_counter":4,"issuer":"dbdbdb0102030405","table":"fences"`, "no table's ARN"},
		{`"s3fence_counter":4,"issuer":"dbdb"`, "the issuer id"},
		{`"s3fence_counter":4,"issuer":"dbdbdb0102030405","store":7`, "json"},
	} {
		if p, err := pointer.Parse([]byte("{"+c.fields+"}"), ""); p != nil || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %#v, %v, want %q", c.fields, p, err, c.want)
		}
	}
}

func TestWriteReplacesOnlyThePointerThatWasRead(t *testing.T) {
	bucket := mems3.New()
	write := func(step string, over *pointer.Pointer, want bool) *pointer.Pointer {
		t.Helper()
		before := bucket.Body(key)
		written, err := pointer.Write(t.Context(), engine.New(bucket, nil), "job", pointer.Pointer{Table: arn, Issuer: id}, over)
		if changed := bucket.Body(key) != before; err != nil || written != want || changed != want {
			t.Fatalf("%s: written is %v, changed is %v: %v", step, written, changed, err)
		}
		return &pointer.Pointer{ETag: bucket.Newest(key).ETag}
	}
	first := write("a free key", nil, true)
	write("a key that is taken", nil, false)
	second := write("the current pointer", first, true)
	write("a replaced pointer", first, false)
	bucket.Remove(key)
	write("a deleted pointer", second, false)
}

func TestWriteReportsFailures(t *testing.T) {
	for name, c := range map[string]struct {
		over      *pointer.Pointer
		rand      io.Reader
		put, want error
	}{
		"a denied creation":        {put: engine.ErrDenied, want: engine.ErrDenied},
		"a denied replacement":     {over: &pointer.Pointer{ETag: `"old"`}, put: engine.ErrDenied, want: engine.ErrDenied},
		"a 404 for a free key":     {put: engine.ErrNotFound, want: engine.ErrNotFound},
		"no randomness for nonces": {rand: iotest.ErrReader(io.ErrNoProgress), want: io.ErrNoProgress},
	} {
		bucket := mems3.New()
		bucket.Before = func(string, string) error { return c.put }
		g := engine.New(bucket, &engine.Options{Rand: c.rand, MaxAttempts: 1})
		if written, err := pointer.Write(t.Context(), g, "job", pointer.Pointer{Table: arn, Issuer: id}, c.over); written || !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, %v", name, written, err)
		}
	}
}

// testedAt returns a bucket whose profile lists the endpoints.
func testedAt(t *testing.T, endpoint string, also ...string) *mems3.Store {
	t.Helper()
	text, err := engine.Profile{Endpoint: endpoint, AlsoEndpoints: also, Bucket: "mem", Pass: true, Probe: 1, WriteID: engine.WriteID{1}}.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	bucket := mems3.New()
	bucket.Overwrite(".s3fence/profile.json", string(text), nil)
	return bucket
}

func TestPointerIsAcceptedOnlyAtKnownEndpoints(t *testing.T) {
	p := &pointer.Pointer{Store: pointer.Fingerprint("original.test")}
	denied := mems3.New()
	denied.Before = func(string, string) error { return engine.ErrDenied }
	for name, c := range map[string]struct {
		bucket   engine.Store
		endpoint string
		want     error
		words    string
	}{
		"its own, without a read": {denied, "original.test", nil, ""},
		"a listed one":            {testedAt(t, "original.test", "alias.test"), "alias.test", nil, ""},
		"an unlisted one":         {testedAt(t, "original.test"), "copy.test", engine.ErrOtherEndpoint, "its profile was made at the endpoint original.test"},
		"an unreadable profile":   {denied, "copy.test", engine.ErrDenied, "read the store's profile"},
		"no profile":              {mems3.New(), "copy.test", engine.ErrOtherEndpoint, "scope job was created at another endpoint"},
	} {
		if err := p.CheckEndpoint(t.Context(), c.bucket, c.endpoint, "job"); !errors.Is(err, c.want) || !strings.Contains(fmt.Sprint(err), c.words) {
			t.Errorf("%s: got %v, want %v with %q", name, err, c.want, c.words)
		}
	}
}

func TestRefusalOfACopyNamesTheBucketToTest(t *testing.T) {
	err := new(pointer.Pointer).CheckEndpoint(t.Context(), mems3.New(), "copy.test", "job")
	r, ok := errors.AsType[*engine.Refusal](err)
	if !ok || r.Reason != engine.ErrStoreUnsafe || r.URL != "s3://mem" || !reflect.DeepEqual(r.Cures, []engine.Cure{{Kind: engine.CureProve, URL: "s3://mem"}}) {
		t.Errorf("got %#v", err)
	}
}
