package engine_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// keeps returns a hook that stores value, and replaces no object that holds "keep".
func keeps(value string) *engine.WriteHook {
	return &engine.WriteHook{Name: "entry", Value: value, Allows: func(m map[string]string) bool { return m["entry"] != "keep" }}
}

func TestHookRefuses(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	put := func(n int64, value string) error {
		_, err := g.Put(t.Context(), token(t, n), "k", engine.Bytes([]byte(value)), &engine.PutOptions{SSE: "aws:kms", Hook: keeps(value)})
		return err
	}
	if err := put(5, "keep"); err != nil {
		t.Fatal(err)
	}
	if r := wantRefusal(t, put(6, "new"), engine.ErrStale); r.Held.Number != 5 || m.Body("k") != "keep" {
		t.Errorf("%v, and it holds %q", r, m.Body("k"))
	}
	wantRefusal(t, put(5, "new"), engine.ErrReplayed) // the write rule comes first
}

// A hook that could not do its work is refused, and never ignored.
func TestHookInvalid(t *testing.T) {
	g := newGuard(mems3.New())
	shared := token(t, 1)
	exclusive, err := shared.Exclusive("s3://mem/")
	if err != nil {
		t.Fatal(err)
	}
	put := func(tok engine.Token, hook *engine.WriteHook) error {
		_, err := g.Put(t.Context(), tok, "k", engine.Bytes(nil), &engine.PutOptions{Hook: hook})
		return err
	}
	reserved := keeps("value")
	reserved.Name = engine.RecordKey
	_, inParts := g.NewParts(t.Context(), shared, "k", &engine.PutOptions{Hook: keeps("value")})
	for want, err := range map[string]error{
		"is exclusive":      put(exclusive, keeps("value")),
		"Allows":            put(shared, &engine.WriteHook{Name: "entry"}),
		"no function":       put(shared, &engine.WriteHook{}),
		"is reserved":       put(shared, reserved),
		"no room for entry": put(shared, keeps(strings.Repeat("x", engine.MaxMetadata))),
		"in parts":          inParts,
	} {
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestHookAddsMetadata(t *testing.T) {
	m := mems3.New()
	ctx := t.Context()
	hook := keeps("value")
	mustPut(t, newGuard(m), 1, "k", "", nil)
	room := engine.MaxMetadata - len("x-amz-meta-fence-token"+m.Newest("k").Metadata[engine.RecordKey]+"x-amz-meta-entryvalue"+"x-amz-meta-a")
	for extra, want := range []error{nil, engine.ErrInvalid} {
		o := *kms
		o.Hook = hook
		o.Metadata = map[string]string{"a": strings.Repeat("x", room+extra)}
		_, err := newGuard(m).Put(ctx, token(t, int64(2+extra)), "k", engine.Bytes(nil), &o)
		if got := m.Newest("k").Metadata; !errors.Is(err, want) || got["entry"] != "value" || len(got["a"]) != room || len(o.Metadata) != 1 {
			t.Errorf("%d bytes too many: the entry is %q, %v", extra, got["entry"], err)
		}
	}
}
