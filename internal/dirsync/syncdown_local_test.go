package dirsync

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

func TestSyncDownOfExcludedMarkers(t *testing.T) {
	disk.NeedSymlinks(t)
	p := newPlace(t)
	for _, name := range []string{"a.csv", "logs/", "uploads/", "uploads/2026/", "uploads/2026/x"} {
		p.put("s", "m/"+name, "")
	}
	for _, patterns := range []string{"-uploads -logs", "-uploads/* -logs/*", "-uploads/ -logs/", "+*.csv"} {
		dir := t.TempDir()
		if err := os.Symlink(t.TempDir(), filepath.Join(dir, "uploads")); err != nil {
			t.Fatal(err)
		}
		o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
		o.Rules = parseRules(t, patterns)
		p.down(dir, o).want(t, nil, "a.csv fetched")
		collect(Download(t.Context(), p.g, "m", dir, &o.DownloadOptions)).want(t, nil, "a.csv fetched")
		if down := p.down(dir, SyncDownOptions{}); down.count("uploads") != 3 || down.count(": ") != 3 {
			t.Errorf("without patterns: %q", down.lines)
		}
	}
}

func TestSyncDownDeletesBelowAnyName(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dir := tree(t, map[string]string{"gone": "1"})
	const latin1 = "caf\xe9"
	err := os.Mkdir(filepath.Join(dir, latin1), 0o700)
	if names, _ := os.ReadDir(dir); err != nil || names[0].Name() != latin1 {
		t.Skipf("left out: this disk has only Unicode names: %v", err)
	}
	write(t, filepath.Join(dir, latin1, "x"), "1")
	p.down(dir, SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}).want(t, nil, "a fetched", "gone deleted", latin1+"/x deleted")
}

func TestSyncDownBlamesPatterns(t *testing.T) {
	p := newPlace(t)
	for _, says := range []string{"there is nothing under", "the patterns include nothing under"} {
		for deletes, want := range map[bool]error{false: engine.ErrNotFound, true: ErrEmptySource} {
			o := SyncDownOptions{SyncOptions: SyncOptions{Delete: deletes}}
			o.Rules = parseRules(t, "+*.csv")
			if err := p.down(t.TempDir(), o).err; !errors.Is(err, want) || !strings.Contains(err.Error(), says) {
				t.Errorf("got %v, want %v and %q", err, want, says)
			}
		}
		p.put("s", "m/a.txt", "1")
	}
}

func TestSyncDownIntoReadOnlyDirectory(t *testing.T) {
	disk.Unprivileged(t)
	p := newPlace(t)
	p.put("s", "m/a", "1")
	p.put("s", "m/sub/b", "1")
	dir := t.TempDir()
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
	p.down(dir, o).want(t, nil, "a fetched", "sub/b fetched")
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(dir, 0o700)
	p.down(dir, o).want(t, nil, "a unchanged", "sub/b unchanged")
	p.put("s", "m/a", "22")
	p.put("s", "m/sub/b", "22")
	if down := p.down(dir, o); down.count("permission denied") != 1 || down.count("sub/b fetched") != 1 {
		t.Errorf("%q, %v", down.lines, down.err)
	}
}
