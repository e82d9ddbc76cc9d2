package callers

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A fileSection is the part of a shared file that begins at an offset. It inherits Stat and Truncate.
type fileSection struct {
	*os.File
	offset int64
}

func (s fileSection) WriteAt(p []byte, off int64) (int, error) {
	return s.File.WriteAt(p, s.offset+off)
}

func (s fileSection) ReadAt(p []byte, off int64) (int, error) { return s.File.ReadAt(p, s.offset+off) }

// downloadInterrupted downloads "0123456789" to a section of a new file, which it returns. After six
// bytes it calls meanwhile, and then cancels the download or replaces the object with "new".
func downloadInterrupted(t *testing.T, offset int64, cancelled bool, meanwhile func(*os.File)) string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "joined"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	store := mems3.New()
	store.Overwrite("k", "0123456789", nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	interrupt := sync.OnceFunc(func() {
		meanwhile(f)
		store.Overwrite("k", "new", nil)
		if cancelled {
			cancel()
		}
	})
	var done int64
	o := &engine.DownloadOptions{PartSize: 2, Concurrency: 1, Progress: func(n int64) {
		if done += n; done >= 6 {
			interrupt()
		}
	}}
	_, err = engine.New(store, nil).Download(ctx, "k", fileSection{f, offset}, o)
	if errors.Is(err, context.Canceled) != cancelled || (err != nil && !cancelled) {
		t.Fatalf("cancelled %t: %v", cancelled, err)
	}
	b, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestDownloadKeepsTheRestOfASharedFile(t *testing.T) {
	for _, cancelled := range []bool{false, true} {
		for _, c := range []struct{ offset, other int64 }{{0, 10}, {5, 0}} {
			got := downloadInterrupted(t, c.offset, cancelled, func(f *os.File) { f.WriteAt([]byte("other"), c.other) })
			if int64(strings.Index(got, "other")) != c.other || (!cancelled && int64(strings.Index(got, "new")) != c.offset) {
				t.Errorf("cancelled %t, offset %d: the file has %q", cancelled, c.offset, got)
			}
		}
	}
}

// A wrapper that has the file to itself, for example to count bytes, is truncated like the file.
func TestDownloadTruncatesAWrappedFile(t *testing.T) {
	for cancelled, want := range map[bool]string{false: "new", true: ""} {
		if got := downloadInterrupted(t, 0, cancelled, func(*os.File) {}); got != want {
			t.Errorf("cancelled %t: the file has %q, want %q", cancelled, got, want)
		}
	}
}
