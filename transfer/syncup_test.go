package transfer

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/state"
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

// An overtaken mirror fails even if it has nothing to delete.
func TestOvertakenSyncUpFails(t *testing.T) {
	p := newPlace(t)
	old := issue(t, p.l, "s")
	p.put("s", "m/a", "2")
	up := collect(SyncUp(t.Context(), guard.New(p.Store, nil), old, Dir(tree(t, map[string]string{"a": "1"})), "m", deleteUp()))
	if up.count("stale token") != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
	collect(SyncUp(t.Context(), p.g, guard.Token{}, Dir(tree(t, map[string]string{"a": "1"})), "m", nil)).want(t, guard.ErrMissingToken)
}

// remembering returns a function that runs a mirror with one state file.
func remembering(t *testing.T) func(run func(SyncOptions) summary) summary {
	file, err := state.Open(filepath.Join(t.TempDir(), "state"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return func(run func(SyncOptions) summary) summary {
		m, err := file.Mirror("here", "bucket", "folder")
		if err != nil {
			t.Fatal(err)
		}
		s := run(SyncOptions{Mirror: m})
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		return s
	}
}

// A mix of old and new bytes would be newer than its file, and so stay for ever.
func TestSyncUpWritesNoMix(t *testing.T) {
	p := newPlace(t)
	const size = 1 << 20
	dir := tree(t, map[string]string{"a": strings.Repeat("1", size)})
	var once sync.Once
	up := p.mirror(dir, SyncUpOptions{UploadOptions: UploadOptions{Progress: func(int64) {
		once.Do(func() { write(t, filepath.Join(dir, "a"), strings.Repeat("2", size)) })
	}}})
	if up.count("changed while it was read; nothing was written") != 1 || len(p.live("m/")) != 0 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a created")
}

// afterPut is a store that calls a function after each PUT.
type afterPut struct {
	guard.Store
	do func()
}

func (s afterPut) Put(ctx context.Context, key string, r guard.PutRequest) (guard.PutResult, error) {
	defer s.do()
	return s.Store.Put(ctx, key, r)
}

// Another file takes the name during the upload. The run fails, and the next one sends it.
func TestSyncUpOutdated(t *testing.T) {
	p, with := newPlace(t), remembering(t)
	dir, next := tree(t, map[string]string{"a": "1"}), filepath.Join(tree(t, map[string]string{"a": "2"}), "a")
	age(t, next, time.Minute)
	p.g = guard.New(afterPut{p.plain, func() { _ = os.Rename(next, filepath.Join(dir, "a")) }}, nil) // only the first finds it
	mirror := func(o SyncOptions) summary { return p.mirror(dir, SyncUpOptions{SyncOptions: o}) }
	if up := with(mirror); up.count(ErrOutdated.Error()) != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
	with(mirror).want(t, nil, "a replaced")
}

// A file that can only be streamed, as from a zip archive, has a size and a time like any other.
func TestStreamsAreRemembered(t *testing.T) {
	p, with := newPlace(t), remembering(t)
	archive := func(text string, age time.Duration) Source {
		return FS(streamsOnly{fstest.MapFS{"a": {Data: []byte(text), ModTime: time.Unix(1e9, 5).Add(-age)}}})
	}
	file, err := state.Open(filepath.Join(t.TempDir(), "journal"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	resumed := issue(t, p.l, "r")
	for _, step := range []struct {
		src          Source
		sync, upload string
	}{
		{archive("1", time.Hour), "a created", "a created"},
		{archive("1", time.Hour), "a unchanged", "a already-applied"},
		{archive("2", time.Minute), "a replaced", "a replaced"},
	} {
		with(func(o SyncOptions) summary {
			return collect(SyncUp(t.Context(), p.g, issue(t, p.l, "s"), step.src, "m", &SyncUpOptions{SyncOptions: o}))
		}).want(t, nil, step.sync)
		_, j, _, err := Begin(t.Context(), BeginOptions{File: file, Run: state.Run{Op: "up", Source: "zip", Target: "r"}, Token: resumed,
			Take: func(context.Context) (guard.Token, error) { return resumed, nil }})
		if err != nil {
			t.Fatal(err)
		}
		collect(Upload(t.Context(), p.g, resumed, step.src, "r", &UploadOptions{Journal: j})).want(t, nil, step.upload)
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, _, err := Begin(t.Context(), BeginOptions{File: file, Scope: "r"}); !errors.Is(err, guard.ErrInvalid) {
		t.Errorf("without a counter: %v", err)
	}
}

// A downloaded file has its object's time. Its bytes decide whether it is sent back.
func TestSyncRoundTrip(t *testing.T) {
	p, dir := newPlace(t), t.TempDir()
	p.put("s", "m/a", "1")
	p.put("s", "m/b", "1")
	p.down(dir, SyncDownOptions{}).want(t, nil, "a fetched", "b fetched")
	b := filepath.Join(dir, "b")
	was, err := os.Stat(b)
	if err != nil {
		t.Fatal(err)
	}
	write(t, b, "2")
	if err := os.Chtimes(b, time.Time{}, was.ModTime()); err != nil {
		t.Fatal(err)
	}
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a unchanged", "b replaced")
}

func TestSyncDownOfTombstoneOfItsSize(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	p.put("s", "m/b", "1")
	res, err := p.g.Delete(t.Context(), issue(t, p.l, "s"), "m/a", nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := tree(t, map[string]string{"a": strings.Repeat("x", int(res.Bytes))})
	p.down(dir, SyncDownOptions{SyncOptions: SyncOptions{SizeOnly: true, Delete: true}}).want(t, nil, "a deleted", "b fetched")
}

// A dry run fails where the real run would.
func TestSyncDownDryRunFails(t *testing.T) {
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
