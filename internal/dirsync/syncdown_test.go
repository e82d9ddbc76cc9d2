package dirsync

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// Only what changed is fetched, and what is gone is deleted.
func TestSyncDown(t *testing.T) {
	p := newPlace(t)
	for _, name := range []string{"a", "b", "sub/c", "sub/d"} {
		p.put("s", "m/"+name, "1")
	}
	p.put("s", "m", "1") // not part of it
	p.put("s", "mirror", "1")
	dst := filepath.Join(t.TempDir(), "new", "dst")
	p.down(dst, SyncDownOptions{DownloadOptions: DownloadOptions{DryRun: true}}).want(t, nil, "a fetched", "b fetched", "sub/c fetched", "sub/d fetched")
	if _, err := os.Stat(dst); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after a dry run: %v", err)
	}
	p.down(dst, SyncDownOptions{}).want(t, nil, "a fetched", "b fetched", "sub/c fetched", "sub/d fetched")
	p.down(dst, SyncDownOptions{}).want(t, nil, "a unchanged", "b unchanged", "sub/c unchanged", "sub/d unchanged")
	info, err := p.g.Stat(t.Context(), "m/a")
	if fi, ferr := os.Stat(filepath.Join(dst, "a")); err != nil || ferr != nil || !sameSecond(fi.ModTime(), info.LastModified) {
		t.Errorf("%v, %v, %v", fi, ferr, err)
	}

	write(t, filepath.Join(dst, "a"), "longer") // the size
	write(t, filepath.Join(dst, "b"), "2")      // the content
	write(t, filepath.Join(dst, "extra/x"), "5")
	p.bury("m/sub/d")
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
	dry := o
	dry.DryRun = true
	p.down(dst, dry).want(t, nil, "a fetched", "b fetched", "sub/c unchanged", "sub/d deleted", "extra/x deleted")
	if got := hashes(t, dst, ""); len(got) != 7 {
		t.Errorf("after a dry run: %v", got)
	}
	p.down(dst, SyncDownOptions{}).want(t, nil, "a fetched", "b fetched", "sub/c unchanged")
	p.down(dst, o).want(t, nil, "a unchanged", "b unchanged", "sub/c unchanged", "sub/d deleted", "extra/x deleted")
	for name, want := range map[string]string{"a": "1", "b": "1", "sub/c": "1"} {
		if b, err := os.ReadFile(filepath.Join(dst, name)); err != nil || string(b) != want {
			t.Errorf("%s: %q, %v", name, b, err)
		}
	}
	if got := hashes(t, dst, ""); len(got) != 5 { // with the folders
		t.Error(got)
	}
}

// Nothing is deleted if there is nothing to mirror, if there would be too many deletions, or
// if anything could not be fetched.
func TestSyncDownRefuses(t *testing.T) {
	p := newPlace(t)
	del := func(o SyncOptions) SyncDownOptions { o.Delete = true; return SyncDownOptions{SyncOptions: o} }
	files := map[string]string{"a": "1", "b": "2", "c": "3"}
	dst := tree(t, files)
	unharmed := func() {
		t.Helper()
		for name, want := range files {
			if b, err := os.ReadFile(filepath.Join(dst, name)); err != nil || string(b) != want && name != "a" {
				t.Errorf("%s: %q, %v", name, b, err)
			}
		}
	}
	p.down(dst, del(SyncOptions{})).want(t, ErrEmptySource)
	p.down(dst, SyncDownOptions{}).want(t, engine.ErrNotFound)
	p.put("s", "m/a", "1")
	p.bury("m/a")
	p.down(dst, del(SyncOptions{})).want(t, ErrEmptySource) // a tombstone does not count
	unharmed()
	p.put("s", "m/a", "1")
	p.down(dst, SyncDownOptions{DownloadOptions: DownloadOptions{Rules: parseRules(t, "-*")}, SyncOptions: SyncOptions{Delete: true}}).want(t, ErrEmptySource)
	for _, most := range []int{NoDeletions, 1} {
		if down := p.down(dst, del(SyncOptions{MaxDelete: most})); !errors.Is(down.err, ErrTooManyDeletions) || down.count("deleted") != 0 {
			t.Errorf("%d: %v, %v", most, down.lines, down.err)
		}
	}
	unharmed()
	p.put("s", "m/../evil", "1")
	down := p.down(dst, del(SyncOptions{}))
	if !errors.Is(down.err, ErrNotDeleted) || down.count("deleted") != 0 || down.count("can't be the name of a file") != 1 {
		t.Errorf("%v, %v", down.lines, down.err)
	}
	unharmed()
	p.bury("m/../evil")
	p.down(dst, del(SyncOptions{MaxDelete: 2})).want(t, nil, "a unchanged", "b deleted", "c deleted")
	empty := SyncDownOptions{SyncOptions: SyncOptions{Delete: true, AllowEmptySource: true}}
	p.bury("m/a")
	p.down(dst, empty).want(t, nil, "a deleted")
}

// Non-regular files stay, links are not written through, and nothing outside the folder is
// touched. Excluded files and others' unfinished downloads stay.
func TestSyncDownKeepsToItself(t *testing.T) {
	disk.NeedSymlinks(t)
	p := newPlace(t)
	for _, name := range []string{"a", "in/x", "out/x", "f"} {
		p.put("s", "m/"+name, "new")
	}
	top := tree(t, map[string]string{"outside/x": "theirs", "dst/inner/x": "1", "dst/skip/y": "1", "dst/own": "1", "dst/gone": "1"})
	dst, part := filepath.Join(top, "dst"), fspath.TempName()
	write(t, filepath.Join(dst, part), "half")
	for from, to := range map[string]string{"in": "inner", "out": "../outside", "f": "../outside/x", "dangling": "nowhere"} {
		if err := os.Symlink(to, filepath.Join(dst, from)); err != nil {
			t.Fatal(err)
		}
	}
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}, Leave: []string{filepath.Join(dst, "own")}}
	o.Rules = parseRules(t, "-skip/*")
	down := p.down(dst, o)
	if !errors.Is(down.err, ErrNotDeleted) || down.count("is a symbolic link") != 2 || down.count("fetched") != 2 {
		t.Errorf("%v, %v", down.lines, down.err)
	}
	o.Rules = parseRules(t, "-skip/* -in/* -out/*")
	p.down(dst, o).want(t, nil, "a unchanged", "f unchanged", "gone deleted", "inner/x deleted", part+" kept")
	for name, want := range map[string]string{"outside/x": "theirs", "dst/skip/y": "1", "dst/own": "1", "dst/" + part: "half", "dst/f": "new"} {
		if b, err := os.ReadFile(filepath.Join(top, name)); err != nil || string(b) != want {
			t.Errorf("%s: %q, %v", name, b, err)
		}
	}
	for _, name := range []string{"in", "out", "dangling"} {
		if fi, err := os.Lstat(filepath.Join(dst, name)); err != nil || fi.Mode()&fs.ModeSymlink == 0 {
			t.Errorf("%s: %v, %v", name, fi, err)
		}
	}
}

// A file that was replaced after it was found is not deleted.
func TestSyncDownKeepsWhatChanged(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dst := tree(t, map[string]string{"changed": "1", "replaced": "1", "gone": "1"})
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}, DownloadOptions: DownloadOptions{Concurrency: 1}}
	var lines summary
	for r, err := range SyncDown(t.Context(), p.g, "m", dst, &o) {
		if r.Name == "changed" { // the first that is deleted; all were found before
			was, serr := os.Stat(filepath.Join(dst, "replaced"))
			if serr != nil {
				t.Fatal(serr)
			}
			write(t, filepath.Join(dst, "other"), "2")
			if err := errors.Join(os.Rename(filepath.Join(dst, "other"), filepath.Join(dst, "replaced")),
				os.Chtimes(filepath.Join(dst, "replaced"), was.ModTime(), was.ModTime()), os.Remove(filepath.Join(dst, "gone"))); err != nil {
				t.Fatal(err)
			}
		}
		lines.lines = append(lines.lines, fmt.Sprint(r.Name, " ", r.Outcome, " ", err))
	}
	lines.want(t, nil, "a fetched <nil>", "changed deleted <nil>", "gone deleted <nil>", "replaced kept <nil>")
}

// Checksum and Mirror both detect a file that was replaced by one with the same size and time.
func TestSyncDownChecksum(t *testing.T) {
	for _, remembers := range []bool{false, true} {
		p := newPlace(t)
		file, err := state.Open(filepath.Join(t.TempDir(), "state"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		p.put("s", "m/a", "1")
		p.put("s", "m/b", "1")
		dst := t.TempDir()
		down := func() summary {
			t.Helper()
			o := SyncDownOptions{SyncOptions: SyncOptions{Checksum: !remembers}}
			if remembers {
				if o.Mirror, err = file.Mirror("here", "bucket", dst); err != nil {
					t.Fatal(err)
				}
				defer func() {
					if err := o.Mirror.Close(); err != nil {
						t.Error(err)
					}
				}()
			}
			return p.down(dst, o)
		}
		down().want(t, nil, "a fetched", "b fetched")
		p.put("s", "m/a", "2")
		info, err := p.g.Stat(t.Context(), "m/a")
		if err != nil {
			t.Fatal(err)
		}
		if !remembers { // the object seems to be as old as the file
			if err := os.Chtimes(filepath.Join(dst, "a"), info.LastModified, info.LastModified); err != nil {
				t.Fatal(err)
			}
			p.down(dst, SyncDownOptions{DownloadOptions: DownloadOptions{DryRun: true}}).want(t, nil, "a fetched", "b unchanged")
		}
		down().want(t, nil, "a fetched", "b unchanged")
		if b, err := os.ReadFile(filepath.Join(dst, "a")); err != nil || string(b) != "2" {
			t.Errorf("%q, %v", b, err)
		}
	}
}

// Concurrent mirrors into one folder, with deletions, don't destroy each other's files.
func TestSyncDownTwice(t *testing.T) {
	p := newPlace(t)
	want := map[string]string{}
	for i := range 40 {
		want[fmt.Sprintf("d%d/%02d", i%4, i)] = strings.Repeat("x", 100*i)
		p.put("s", fmt.Sprintf("m/d%d/%02d", i%4, i), strings.Repeat("x", 100*i))
	}
	dst := t.TempDir()
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 3 {
				if s := p.down(dst, SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}); s.err != nil || s.count(": ") > 0 || s.count("deleted") > 0 {
					t.Errorf("%v: %v", s.err, s.lines)
				}
			}
		})
	}
	wg.Wait()
	got := map[string]string{}
	for e, err := range Dir(dst).Files(t.Context(), Walk{}) {
		if err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(e.Path)
		if err != nil {
			t.Fatal(err)
		}
		got[e.Name] = string(b)
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d files, want %d, or others", len(got), len(want))
	}
}

// A deleted object does not block others, even if the listing does not show that it is a tombstone.
func TestSyncDownPastTombstones(t *testing.T) {
	p := newPlace(t)
	for _, name := range []string{"a", "../x", "b//c"} {
		p.put("s", "m/"+name, "1")
		p.bury("m/" + name)
	}
	p.put("s", "m/a/b", "1")
	p.put("s", "m/a/b/c", "1")
	p.put("s", "m/f/", "")
	for range 2 {
		down := p.down(t.TempDir(), SyncDownOptions{SyncOptions: SyncOptions{Delete: true}})
		if down.err != nil || down.count("a/b fetched") != 1 || down.count("a/b/c: ") != 1 || down.count("f fetched") != 1 || len(down.lines) != 3 {
			t.Errorf("%v, %v", down.lines, down.err)
		}
	}
}

// A folder is read when the listing reaches it. By then, another mirror may have added files.
func TestSyncDownKeepsWhatCameLater(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dst := tree(t, map[string]string{"b": "1", "z/gone": "1", "z/edited": "1"})
	p.afterList = func() {
		write(t, filepath.Join(dst, "z/new"), "1")
		write(t, filepath.Join(dst, "z/edited"), "longer")
	}
	// With AllowEmptySource there is only one listing.
	p.down(dst, SyncDownOptions{SyncOptions: SyncOptions{Delete: true, MaxDelete: 2, AllowEmptySource: true}}).
		want(t, nil, "a fetched", "b deleted", "z/gone deleted", "z/edited kept", "z/new kept")
}

func TestSyncDownOfTombstoneOfItsSize(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	p.put("s", "m/b", "1")
	size := p.bury("m/a")
	dir := tree(t, map[string]string{"a": strings.Repeat("x", size)})
	p.down(dir, SyncDownOptions{SyncOptions: SyncOptions{SizeOnly: true, Delete: true}}).want(t, nil, "a deleted", "b fetched")
}

// A dry run fails where the real run would.
func TestSyncDownDryRunFails(t *testing.T) {
	disk.NeedSymlinks(t)
	p := newPlace(t)
	p.put("s", "m/link/x", "1")
	p.put("s", "m/folder", "1")
	dir := tree(t, map[string]string{"folder/extra": "1"})
	if err := os.Symlink("folder", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	dry := p.down(dir, SyncDownOptions{DownloadOptions: DownloadOptions{DryRun: true}, SyncOptions: SyncOptions{Delete: true}})
	dry.want(t, ErrNotDeleted, p.down(dir, SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}).lines...)
}

func TestSyncDownKeepsFilesPrivate(t *testing.T) {
	p, dir := newPlace(t), tree(t, map[string]string{"a": "1"})
	p.put("s", "m/a", "22")
	was, err := os.Stat(filepath.Join(dir, "a"))
	p.down(dir, SyncDownOptions{}).want(t, err, "a fetched")
	if is, err := os.Stat(filepath.Join(dir, "a")); err != nil || is.Mode() != was.Mode() {
		t.Errorf("%v, %v; it was %v", is.Mode(), err, was.Mode())
	}
}
