// Package disk skips tests that need a capability which the temporary directory's file system lacks.
package disk

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// NeedSymlinks skips the test unless it can create symbolic links.
func NeedSymlinks(t testing.TB) {
	t.Helper()
	link := filepath.Join(t.TempDir(), "link")
	err := os.Symlink("target", link)
	if err == nil {
		_, err = os.Readlink(link)
	}
	if err != nil {
		t.Skipf("left out: this system has no symbolic links: %v", err)
	}
}

// NeedModes skips the test unless files have Unix permissions.
func NeedModes(t testing.TB) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("left out: this system has no Unix permissions")
	}
}

// SameName reports whether two spellings name the same file.
func SameName(t testing.TB, a, b string) bool {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, a), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := os.Stat(filepath.Join(dir, b))
	return err == nil
}

// LegalName returns name without the question marks that Windows forbids. Elsewhere it is unchanged.
func LegalName(name string) string {
	if runtime.GOOS == "windows" {
		return strings.ReplaceAll(name, "?", "")
	}
	return name
}
