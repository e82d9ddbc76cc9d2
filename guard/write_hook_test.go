package guard_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/internal/writehook"
)

// keeps returns a hook for the key "k" that stores value, and replaces no object that holds "keep".
func keeps(value string) *writehook.Hook {
	return &writehook.Hook{Key: "k", Name: "entry", Value: value, Log: slog.New(slog.DiscardHandler), Allows: func(m map[string]string) bool { return m["entry"] != "keep" }}
}

func TestHookRefuses(t *testing.T) {
	m := mems3.New()
	g := newGuard(m) // it remembers the ETag, but must look at the metadata
	put := func(n int64, key, value string) error {
		_, err := g.Put(writehook.With(t.Context(), keeps(value)), token(t, n), key, guard.Bytes([]byte(value)), kms)
		return err
	}
	for _, key := range []string{"k", "other"} {
		if err := put(5, key, "keep"); err != nil {
			t.Fatal(err)
		}
	}
	if r := wantRefusal(t, put(6, "k", "new"), guard.ErrStale); r.Held.Number != 5 || m.Body("k") != "keep" {
		t.Errorf("%v, and it holds %q", r, m.Body("k"))
	}
	wantRefusal(t, put(5, "k", "new"), guard.ErrReplayed) // the write rule comes first
	if err := put(6, "other", "new"); err != nil || m.Newest("other").Metadata["entry"] != "" {
		t.Errorf("another key: %v, %v", m.Newest("other").Metadata, err)
	}
}

func TestHookAddsMetadata(t *testing.T) {
	m := mems3.New()
	ctx := writehook.With(t.Context(), keeps("value"))
	if _, err := newGuard(m).Delete(ctx, token(t, 1), "k", &guard.DeleteOptions{Absent: true}); err != nil || m.Newest("k").Metadata["entry"] != "value" {
		t.Errorf("a tombstone: %v, %v", m.Newest("k").Metadata, err)
	}
	// The smallest ledger takes 54 bytes with its name.
	room := guard.MaxMetadata - 54 - len("x-amz-meta-fence-token"+m.Newest("k").Metadata[guard.RecordKey]+"x-amz-meta-entryvalue"+"x-amz-meta-a")
	for extra, want := range []string{"value", ""} {
		o := *kms
		o.Metadata = map[string]string{"a": strings.Repeat("x", room+extra)}
		_, err := newGuard(m).Put(ctx, token(t, int64(2+extra)), "k", guard.Bytes(nil), &o)
		if got := m.Newest("k").Metadata; err != nil || got["entry"] != want || got["a"] != o.Metadata["a"] || len(o.Metadata) != 1 {
			t.Errorf("%d bytes too many: the entry is %q, %v", extra, got["entry"], err)
		}
	}
}
