package state

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Mirror entries are available to the next run, but only for the same folder and bucket.
func TestMirror(t *testing.T) {
	f := open(t, path(t))
	mirror := func(bucket, folder string) *Mirror {
		t.Helper()
		m, err := f.Mirror("endpoint", bucket, folder)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	const keys = 3 * mirrorPage / 2
	at := time.Unix(1_700_000_000, 123456789)
	m := mirror("bucket", "/dir")
	for i := range keys {
		m.Remember(fmt.Sprintf("k%05d", i), Mirrored{int64(i), at.Add(time.Duration(i)), fmt.Sprint("e", i)})
	}
	closeAll(t, m)
	m = mirror("bucket", "/dir")
	for i := range keys {
		got, ok := m.Recall(fmt.Sprintf("k%05d", i))
		if !ok || !got.same(Mirrored{int64(i), at.Add(time.Duration(i)), fmt.Sprint("e", i)}) {
			t.Fatalf("%d: %+v, %t", i, got, ok)
		}
	}
	for _, key := range []string{"k", "k00000x", "k99999", "z"} {
		if got, ok := m.Recall(key); ok {
			t.Errorf("%s: %+v", key, got)
		}
	}
	m.Remember("k00007", Mirrored{9, at, "new"})
	closeAll(t, m, mirror("bucket", "/other"))
	if got, ok := mirror("bucket", "/dir").Recall("k00007"); !ok || got.ETag != "new" {
		t.Errorf("%+v, %t", got, ok)
	}
	for _, m := range []*Mirror{mirror("other", "/dir"), mirror("bucket", "/other")} {
		if got, ok := m.Recall("k00001"); ok {
			t.Errorf("of another: %+v", got)
		}
	}
}

// A damaged entry is ignored. An unwritable file is reported once, at the end.
func TestMirrorDamaged(t *testing.T) {
	f := open(t, path(t))
	for _, damage := range []string{"size = size + 1", "mtime = mtime + 1", "etag = 'other'", "key = x'6f'", "bucket = bucket + 1"} {
		m, err := f.Mirror("endpoint", "bucket", "/dir")
		if err != nil {
			t.Fatal(err)
		}
		m.Remember("k", Mirrored{1, mtime, "e"})
		m.mu.Lock()
		m.flush()
		m.mu.Unlock()
		if got, ok := m.Recall("k"); !ok || got.Size != 1 {
			t.Fatalf("%+v, %t", got, ok)
		}
		change(t, f, "UPDATE mirror SET "+damage)
		m.page = nil
		for _, key := range []string{"k", "o"} {
			if got, ok := m.Recall(key); ok {
				t.Errorf("%s: %s is %+v", damage, key, got)
			}
		}
		change(t, f, "DELETE FROM mirror")
		closeAll(t, m)
	}
	m, err := f.Mirror("endpoint", "bucket", "/dir")
	if err != nil {
		t.Fatal(err)
	}
	change(t, f, "DROP TABLE mirror")
	m.Remember("k", Mirrored{1, mtime, "e"})
	if err := m.Close(); err == nil || !strings.Contains(err.Error(), "write to state file "+f.path) {
		t.Errorf("closed with %v", err)
	}
	if _, ok := m.Recall("k"); ok {
		t.Error("recalled after its end")
	}
}
