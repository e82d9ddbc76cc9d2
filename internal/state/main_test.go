package state

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/s3fence/s3fence/internal/engine"
)

// childEnv makes the test binary write to the state file that it names.
const childEnv = "S3FENCE_STATE_CHILD"

func TestMain(m *testing.M) {
	if path := os.Getenv(childEnv); path != "" {
		fmt.Fprintln(os.Stderr, writeUntilKilled(path))
		os.Exit(1)
	}
	goleak.VerifyTestMain(m)
}

var testIssuer = engine.IssuerID{1, 2, 3, 4, 5, 6, 7, 8}

func token(t testing.TB, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(testIssuer, "nightly", n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

func path(t testing.TB) string { return filepath.Join(t.TempDir(), "state") }

func open(t testing.TB, path string) *File {
	t.Helper()
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func begin(t testing.TB, f *File, run Run) *Journal {
	t.Helper()
	j, err := f.Begin(run, token(t, 48))
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// remember saves an entry for key in the file's mirror, and recalls reports whether that has one.
func remember(f *File, key string) error {
	m, err := f.Mirror("http://127.0.0.1:9000", "bucket", "/dir")
	if err != nil {
		return err
	}
	m.Remember(key, Mirrored{1, mtime, "etag of " + key})
	return m.Close()
}

func recalls(t testing.TB, f *File, key string) bool {
	t.Helper()
	m, err := f.Mirror("http://127.0.0.1:9000", "bucket", "/dir")
	must(t, err)
	got, ok := m.Recall(key)
	must(t, m.Close())
	return ok && got.ETag == "etag of "+key
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// change alters the file behind its back.
func change(t testing.TB, f *File, query string, args ...any) {
	t.Helper()
	if err := f.Flush(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.w.ExecContext(context.Background(), query, args...); err != nil {
		t.Fatal(err)
	}
}
