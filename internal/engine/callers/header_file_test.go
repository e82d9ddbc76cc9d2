package callers

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const fileHeader = "HEAD"

// An afterHeader is the part of a file that follows fileHeader. It inherits Stat and Truncate.
type afterHeader struct{ *os.File }

func (a afterHeader) WriteAt(p []byte, off int64) (int, error) {
	return a.File.WriteAt(p, int64(len(fileHeader))+off)
}

func (a afterHeader) ReadAt(p []byte, off int64) (int, error) {
	return a.File.ReadAt(p, int64(len(fileHeader))+off)
}

// A truncatableAfterHeader adds the offset in Truncate too.
type truncatableAfterHeader struct{ afterHeader }

func (a truncatableAfterHeader) Truncate(size int64) error {
	return a.File.Truncate(int64(len(fileHeader)) + size)
}

// downloadAfterHeader downloads "0123456789" to a new file with a header, and returns the file's content.
// After six bytes, the object is replaced with "new".
func downloadAfterHeader(t *testing.T, wrap func(afterHeader) engine.ReadWriterAt) string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "cached"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(fileHeader); err != nil {
		t.Fatal(err)
	}
	store := mems3.New()
	store.Overwrite("k", "0123456789", nil)
	replace := sync.OnceFunc(func() { store.Overwrite("k", "new", nil) })
	var done int64
	o := &engine.DownloadOptions{PartSize: 2, Concurrency: 1, Progress: func(n int64) {
		if done += n; done >= 6 {
			replace()
		}
	}}
	if _, err := engine.New(store, nil).Download(t.Context(), "k", wrap(afterHeader{f}), o); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestDownloadUsesATruncateThatAddsTheOffset(t *testing.T) {
	got := downloadAfterHeader(t, func(a afterHeader) engine.ReadWriterAt { return truncatableAfterHeader{a} })
	if got != "HEADnew" {
		t.Errorf("the file has %q", got)
	}
}

func TestDownloadCutsNothingWithAnInheritedTruncate(t *testing.T) {
	if got := downloadAfterHeader(t, func(a afterHeader) engine.ReadWriterAt { return a }); got != "HEADnew345" {
		t.Errorf("the file has %q", got)
	}
}
