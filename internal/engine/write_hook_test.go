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
	g := newGuard(m) // it remembers the ETag, but must look at the metadata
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
		"set it":            put(shared, &engine.WriteHook{Name: "entry", Forgets: forgetting(true).Forgets}),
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
	if _, err := newGuard(m).Delete(ctx, token(t, 1), "k", &engine.DeleteOptions{Absent: true, Hook: hook}); err != nil || m.Newest("k").Metadata["entry"] != "value" {
		t.Errorf("a tombstone: %v, %v", m.Newest("k").Metadata, err)
	}
	// The smallest ledger takes 54 bytes with its name.
	room := engine.MaxMetadata - 54 - len("x-amz-meta-fence-token"+m.Newest("k").Metadata[engine.RecordKey]+"x-amz-meta-entryvalue"+"x-amz-meta-a")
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

func forgetting(answer bool) *engine.WriteHook {
	return &engine.WriteHook{Forgets: func(engine.Record) bool { return answer }}
}

// The Guard has written 2 and 5. Then the object is deleted, or set back to 2.
func TestHookForgets(t *testing.T) {
	for name, c := range map[string]struct {
		versioning engine.Versioning
		setBack    bool
		number     int64
		hook       *engine.WriteHook
		want       error
	}{
		"deleted and forgotten":   {engine.VersioningOff, false, 4, forgetting(true), nil},
		"deleted and remembered":  {engine.VersioningOff, false, 4, forgetting(false), engine.ErrFenceLost},
		"under a marker":          {engine.VersioningOn, false, 4, forgetting(true), engine.ErrFenceLost},
		"set back and forgotten":  {engine.VersioningOn, true, 5, forgetting(true), nil},
		"set back and remembered": {engine.VersioningOn, true, 5, forgetting(false), engine.ErrFenceLost},
		"below the object":        {engine.VersioningOn, true, 1, forgetting(true), engine.ErrStale},
		"above the memory":        {engine.VersioningOn, true, 6, forgetting(false), nil},
		"above, without Forgets":  {engine.VersioningOn, true, 6, keeps("value"), engine.ErrFenceLost},
	} {
		m := mems3.New()
		m.Bucket.Versioning = c.versioning
		g := newGuard(m)
		mustPut(t, g, 2, "k", "2", kms)
		older := m.Newest("k")
		mustPut(t, g, 5, "k", "5", kms)
		m.Remove("k")
		if c.setBack {
			m.Overwrite("k", "2", older.Metadata)
		}
		if err := tryPut(t, g, c.number, "k", "new", &engine.PutOptions{SSE: "aws:kms", Hook: c.hook}); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// A hook with only Forgets costs no HEAD, and is asked only about a record that could refuse the write.
func TestHookThatOnlyForgets(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	var asked []engine.Record
	hook := &engine.WriteHook{Forgets: func(r engine.Record) bool {
		asked = append(asked, r)
		return true
	}}
	mustPut(t, g, 1, "k", "1", &engine.PutOptions{SSE: "aws:kms", Hook: hook, ExpectAbsent: true})
	o := &engine.PutOptions{SSE: "aws:kms", Hook: hook}
	mustPut(t, g, 2, "k", "2", o)
	if m.Heads != 0 {
		t.Errorf("%d HEADs", m.Heads)
	}
	m.Remove("k")
	remembered := mustPut(t, g, 3, "k", "3", o).Record
	m.Remove("k")
	mustPut(t, g, 2, "k", "2", o)
	if len(asked) != 1 || asked[0] != remembered {
		t.Errorf("it was asked about %v", asked)
	}
}

// A marker hides token 2. Only the Guard knows of token 5, whose version was removed.
func TestHookForgetsAtAnExpiredKey(t *testing.T) {
	for name, c := range map[string]struct {
		number int64
		hook   *engine.WriteHook
		want   engine.Reason
	}{
		"below the version":     {1, forgetting(false), engine.ErrStale},
		"the version's number":  {2, forgetting(false), engine.ErrReplayed},
		"below the memory":      {4, forgetting(false), engine.ErrFenceLost},
		"the remembered number": {5, forgetting(false), engine.ErrFenceLost},
		"above the memory":      {6, forgetting(false), ""},
		"forgotten":             {4, forgetting(true), ""},
		"without a hook":        {4, nil, engine.ErrStale},
	} {
		store := &struct{ engine.Store }{mems3.New()}
		g := newGuard(store)
		mustPut(t, g, 5, "k", "5", kms)
		m := mems3.New()
		m.Bucket.Versioning = engine.VersioningOn
		mustPut(t, newGuard(m), 2, "k", "2", kms)
		m.Remove("k")
		store.Store = m
		err := tryPut(t, g, c.number, "k", "new", &engine.PutOptions{SSE: "aws:kms", Adopt: true, Hook: c.hook})
		if engine.ReasonOf(err) != c.want || (err == nil) != (c.want == "") {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
