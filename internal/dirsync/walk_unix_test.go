//go:build unix

package dirsync

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// Anything that is neither a file nor a folder is reported and skipped, but does not count as
// deleted.
func TestSpecialFiles(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1"})
	for _, name := range []string{"pipe", "skipped"} {
		p.put("s", "m/"+name, "1")
		if err := syscall.Mkfifo(filepath.Join(dir, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var named []string
	o := SyncUpOptions{SyncOptions: SyncOptions{Delete: true}}
	o.Rules = parseRules(t, "-skipped")
	o.LeftOut = func(path string, mode fs.FileMode) {
		named = append(named, fmt.Sprint(filepath.Base(path), " ", mode&fs.ModeNamedPipe != 0))
	}
	p.mirror(dir, o).want(t, nil, "a created", "pipe kept")
	if want := []string{"pipe true"}; !slices.Equal(named, want) {
		t.Error(named)
	}
}
