package fspath

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each resolved directory allocates, so the allocations count the system calls.
func TestCheckNoLinkIsLinear(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts all goroutines
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	cost := func(depth int) float64 {
		name := filepath.Clean(strings.Repeat("a/", depth))
		if err := dir.MkdirAll(name, 0o700); err != nil {
			t.Fatal(err)
		}
		return testing.AllocsPerRun(3, func() {
			if err := CheckNoLink(dir, name); err != nil {
				t.Error(err)
			}
		})
	}
	if shallow, deep := cost(10), cost(80); deep > 12*shallow {
		t.Errorf("%.0f allocations for 10 directories, and %.0f for 80", shallow, deep)
	}
}
