//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A file that no object can hold is refused before a store is opened.
func TestPublishTooLargeAFile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, "huge"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(6 << 40); err != nil {
		t.Skipf("this file system has no sparse files of 6 TiB: %v", err)
	}
	runScripts(t, "testdata/huge", map[string]string{"HUGE": dir})
}
