package dirsync

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// removedWhileOpen is a tree in which a folder is gone by the time that it is read. It can be opened again,
// like one that a build has made anew.
type removedWhileOpen struct {
	fs.FS
	folder string
}

func (r removedWhileOpen) Open(name string) (fs.File, error) {
	f, err := r.FS.Open(name)
	if err == nil && name == r.folder {
		return removedFolder{f}, nil
	}
	return f, err
}

type removedFolder struct{ fs.File }

func (removedFolder) ReadDir(int) ([]fs.DirEntry, error) { return nil, fs.ErrNotExist }

// A folder that vanishes is reported as a file is, and its objects stay.
func TestVanishedFolder(t *testing.T) {
	t.Parallel()
	dir := tree(t, map[string]string{"b.txt": "1", "b/new": "1", "b/old": "1", "c": "1"})
	for name, fsys := range map[string]fs.FS{
		"before it is opened": vanishing{dirFS(dir), "b"},
		"before it is read":   removedWhileOpen{dirFS(dir), "b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlace(t)
			p.put("s", "m/b/old", "1")
			p.put("s", "m/gone", "1")
			collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), FS(fsys), "in", nil)).
				want(t, ErrUnreadable, "b.txt created", "b vanished", "c created")
			for _, dryRun := range []bool{true, false} {
				o := deleteUp()
				o.Put.DryRun = dryRun
				collect(SyncUp(t.Context(), p.g, p.owner(), FS(fsys), "m", o)).
					want(t, ErrUnreadable, "b.txt created", "b vanished", "c created", "gone deleted")
			}
		})
	}
}

func TestVanishedFolderLeavesAnEmptySource(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/a", "1")
	src := FS(vanishing{dirFS(tree(t, map[string]string{"b/c": "1"})), "b"})
	collect(SyncUp(t.Context(), p.g, p.owner(), src, "m", deleteUp())).want(t, ErrEmptySource, "b vanished")
}

// A name like that of an unfinished download, but in lower case, is an ordinary file if the disk tells them apart.
func TestPartInLowerCase(t *testing.T) {
	part := fspath.TempName()
	lower := strings.ToLower(part)
	dir := tree(t, map[string]string{part: "", lower: ""})
	if got, want := isPartIn(dirFS(dir), lower), disk.SameName(t, "a", "A"); got != want {
		t.Errorf("got %t, want %t", got, want)
	}
}
