package transfer

import (
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/guard"
)

func deleteUp() *SyncUpOptions {
	return &SyncUpOptions{UploadOptions{Concurrency: 1}, SyncOptions{Delete: true}}
}

// A newer owner's mirror leaves the old number on unchanged objects. The older mirror must
// not delete them once it has seen any of the newer owner's writes.
func TestOvertakenSyncUpDeletesNothing(t *testing.T) {
	for _, tt := range []struct {
		name, key        string
		tombstone, lists bool
	}{
		{name: "an object without a file", key: "m/z"},
		{name: "a tombstone", key: "m/z", tombstone: true},
		{name: "an unchanged file, in a listing with metadata", key: "m/a", lists: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newPlace(t)
			if tt.lists {
				p.g = guard.New(p.Store, nil)
			}
			dir := tree(t, map[string]string{"a": "1"})
			p.put("s", "m/wanted", "1")
			old := issue(t, p.l, "s")
			p.put("s", tt.key, "1")
			if tt.tombstone {
				if _, err := p.g.Delete(t.Context(), issue(t, p.l, "s"), tt.key, nil); err != nil {
					t.Fatal(err)
				}
			}
			up := collect(SyncUp(t.Context(), p.g, old, Dir(dir), "m", deleteUp()))
			if up.count("stale token") != 1 || !errors.Is(up.err, ErrNotDeleted) || p.live("m/")["wanted"] != "1" {
				t.Errorf("%q, %v; left: %v", up.lines, up.err, p.live("m/"))
			}
		})
	}
}

// The first deletion that is refused as stale ends the deletions.
func TestSyncUpStopsDeletingWhenOvertaken(t *testing.T) {
	p := newPlace(t)
	for _, name := range "bcdefghijk" {
		p.put("s", "m/"+string(name), "1")
	}
	var last error
	for r, err := range SyncUp(t.Context(), p.g, issue(t, p.l, "s"), Dir(tree(t, map[string]string{"a": "1"})), "m", deleteUp()) {
		if last = err; r.Name == "b" {
			p.put("s", "m/f", "2")
		}
	}
	if !errors.Is(last, guard.ErrStale) || p.live("m/")["k"] != "1" {
		t.Errorf("%v; left: %v", last, p.live("m/"))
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

// An unset variable must not mirror the working directory.
func TestNoSource(t *testing.T) {
	p := newPlace(t)
	for _, src := range []Source{Dir(""), FS(nil), {}} {
		collect(SyncUp(t.Context(), p.g, issue(t, p.l, "s"), src, "m", deleteUp())).want(t, guard.ErrInvalid)
		collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), src, "m", nil)).want(t, guard.ErrInvalid)
	}
}

// A second loop over a sequence is a new run: it inherits no plan from the first.
func TestSecondLoop(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1", "b": "1"})
	p.mirror(dir, SyncUpOptions{})
	file, aside := filepath.Join(dir, "b"), filepath.Join(t.TempDir(), "b")
	if err := os.Rename(file, aside); err != nil {
		t.Fatal(err)
	}
	o := deleteUp()
	o.MaxDelete = NoDeletions
	up := SyncUp(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "m", o)
	collect(up).want(t, ErrTooManyDeletions, "a unchanged")
	if err := os.Rename(aside, file); err != nil {
		t.Fatal(err)
	}
	collect(up).want(t, nil, "a unchanged", "b unchanged")

	for again, down := range map[string]iter.Seq2[Result, error]{
		"unchanged": SyncDown(t.Context(), p.g, "m", t.TempDir(), nil),
		"fetched":   Download(t.Context(), p.g, "m", t.TempDir(), nil),
	} {
		collect(down).want(t, nil, "a fetched", "b fetched")
		collect(down).want(t, nil, "a "+again, "b "+again)
	}
}

// Files without a time, as in an embed.FS, are compared by their bytes.
func TestSyncUpWithoutTimes(t *testing.T) {
	p := newPlace(t)
	for _, step := range [][2]string{{"1.0", "created"}, {"1.0", "unchanged"}, {"2.0", "replaced"}} {
		src := FS(fstest.MapFS{"v": {Data: []byte(step[0])}})
		collect(SyncUp(t.Context(), p.g, issue(t, p.l, "s"), src, "m", nil)).want(t, nil, "v "+step[1])
	}
}

// If the disk is unmounted during a run, the run fails, although single files may vanish.
func TestSyncUpOfReplacedSource(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/b", "1")
	dir := tree(t, map[string]string{"c": "1"})
	var last error
	for r, err := range SyncUp(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "m", deleteUp()) {
		if last = err; r.Name == "c" {
			if err := errors.Join(os.Rename(dir, filepath.Join(t.TempDir(), "moved")), os.Mkdir(dir, 0o700)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !errors.Is(last, ErrChanged) || p.live("m/")["b"] != "1" {
		t.Errorf("%v; left: %v", last, p.live("m/"))
	}
}

// A link to a disk that is not mounted may hide included files, even if its own name is not
// included.
func TestSyncUpKeepsWhatIsBehindBrokenLink(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/disk/f.csv", "1")
	dir := tree(t, map[string]string{"k.csv": "1"})
	if err := os.Symlink("nowhere", filepath.Join(dir, "disk")); err != nil {
		t.Fatal(err)
	}
	o := deleteUp()
	o.Rules = rules(t, "+*.csv")
	p.mirror(dir, *o).want(t, nil, "k.csv created")
}

// Unchanged files count towards the total.
func TestSyncUpProgress(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "12"})
	p.mirror(dir, SyncUpOptions{})
	write(t, filepath.Join(dir, "b"), "345")
	var done atomic.Int64
	p.mirror(dir, SyncUpOptions{UploadOptions: UploadOptions{Progress: func(n int64) { done.Add(n) }, Total: func(_, _ int64) {}}})
	if done.Load() != 5 {
		t.Errorf("progress of %d bytes, want 5", done.Load())
	}
}

// A link that leads nowhere does not make "link/../out" mean "out".
func TestSourceBehindBrokenLink(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows removes .. as text")
	}
	p := newPlace(t)
	dir := tree(t, map[string]string{"out/wrong": "1"})
	p.mirror(dir+"/current/../out", *deleteUp()).want(t, fs.ErrNotExist)
}

// Leave applies to a file system that has local files.
func TestLeaveInFS(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1", "own": "1"})
	o := &UploadOptions{Walk: Walk{Leave: []string{filepath.Join(dir, "own")}}}
	collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), FS(os.DirFS(dir)), "m", o)).want(t, nil, "a created")
}
