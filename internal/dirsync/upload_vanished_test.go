package dirsync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// changedBefore is a tree that calls change just before the entry b is first examined ("stat") or opened ("open").
type changedBefore struct {
	dirFS
	stage  string
	change func()
}

func (c changedBefore) Open(name string) (fs.File, error) {
	if name == "b" && c.stage == "open" {
		c.change()
	}
	f, err := c.dirFS.Open(name)
	if err == nil && name == "." && c.stage == "stat" {
		return changedAfterListing{f.(fs.ReadDirFile), c.change}, nil
	}
	return f, err
}

func (c changedBefore) Lstat(name string) (fs.FileInfo, error) { return os.Lstat(c.path(name)) }
func (c changedBefore) ReadLink(name string) (string, error)   { return os.Readlink(c.path(name)) }

type changedAfterListing struct {
	fs.ReadDirFile
	change func()
}

func (c changedAfterListing) ReadDir(n int) ([]fs.DirEntry, error) {
	entries, err := c.ReadDirFile.ReadDir(n)
	if len(entries) > 0 {
		c.change()
	}
	return entries, err
}

// Whatever b is and whenever it vanishes, the other files are uploaded and the other objects deleted. Then the run fails.
func TestVanishedEntryFailsTheRun(t *testing.T) {
	disk.NeedSymlinks(t)
	t.Parallel()
	outside := tree(t, map[string]string{"x": "1"})
	file := func(b string) error { return os.WriteFile(b, []byte("new"), 0o600) }
	folder := func(b string) error { return os.Mkdir(b, 0o700) }
	linkToFile := func(b string) error { return os.Symlink(filepath.Join(outside, "x"), b) }
	linkToFolder := func(b string) error { return os.Symlink(outside, b) }
	linkToSibling := func(b string) error { return errors.Join(file(b+".target"), os.Symlink(b+".target", b)) }
	replaceWith := func(create func(string) error) func(string) error {
		return func(b string) error { return errors.Join(os.Remove(b), create(b)) }
	}
	for name, tt := range map[string]struct {
		create, change func(b string) error
		stage, object  string
	}{
		"a listed file":              {file, os.Remove, "stat", "b"},
		"an examined file":           {file, os.Remove, "open", "b"},
		"a file becomes a link":      {file, replaceWith(linkToFile), "stat", "b"},
		"a file becomes a directory": {file, replaceWith(folder), "stat", "b"},
		"a directory":                {folder, os.Remove, "open", "b/x"},
		"a listed link":              {linkToFolder, os.Remove, "stat", "b/x"},
		"a link to a file":           {linkToFile, os.Remove, "open", "b"},
		"a link to a directory":      {linkToFolder, os.Remove, "open", "b/x"},
		"the target of a link":       {linkToSibling, func(b string) error { return os.Remove(b + ".target") }, "open", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := func() Source {
				dir := tree(t, map[string]string{"a": "1", "c": "1"})
				b := filepath.Join(dir, "b")
				if err := tt.create(b); err != nil {
					t.Fatal(err)
				}
				return FS(changedBefore{dirFS(dir), tt.stage, func() {
					if err := tt.change(b); err != nil {
						t.Error(err)
					}
				}})
			}
			p := newPlace(t)
			p.put("s", "m/"+tt.object, "earlier")
			p.put("s", "m/gone", "1")
			o := deleteUp()
			o.FailFast = true
			o.AllowEmptySource = true // so that no walk precedes the upload's
			o.Rules = parseRules(t, "-*.target")
			collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), source(), "in", &o.UploadOptions)).
				want(t, ErrUnreadable, "a created", "b vanished", "c created")
			collect(SyncUp(t.Context(), p.g, p.owner(), source(), "m", o)).
				want(t, ErrUnreadable, "a created", "b vanished", "c created", "gone deleted")
			if got := p.live("m/")[tt.object]; got != "earlier" {
				t.Errorf("its object holds %q", got)
			}
		})
	}
}
