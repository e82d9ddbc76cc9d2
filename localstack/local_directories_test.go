package localstack

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// git does not keep empty directories.
func TestOpenWithoutEmptyDirectories(t *testing.T) {
	dir := t.TempDir()
	for _, key := range []string{"before", "after"} {
		l := open(t, dir, nil)
		s := front.Unseal(l.Store("bucket"))
		if _, err := s.Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(key))}); err != nil {
			t.Fatal(err)
		}
		_, body, err := s.Get(t.Context(), "before", engine.ReadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		body.Close()
		if arrived, err := l.blobs.listIncoming(); err != nil || len(arrived) > 0 {
			t.Errorf("bodies stay in %s: %q, %v", incomingDir, arrived, err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		removeEmptyDirectories(t, dir)
	}
}

func removeEmptyDirectories(t *testing.T, dir string) {
	t.Helper()
	var dirs []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.Backward(dirs) {
		_ = os.Remove(path) // it fails unless the directory is empty
	}
}
