package dirsync

import (
	"context"
	"errors"
	"io"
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

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

// A mirror deletes nothing once it has seen a write of a newer owner, even if its own read of the fence is older.
func TestOvertakenSyncUpDeletesNothing(t *testing.T) {
	for _, tt := range []struct {
		name, key string
		tombstone bool
	}{
		{name: "an object without a file", key: "m/z"},
		{name: "a tombstone", key: "m/z", tombstone: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newPlace(t)
			dir := tree(t, map[string]string{"a": "1"})
			p.put("s", "m/wanted", "1")
			old := p.owner()
			if tt.tombstone {
				p.bury(tt.key)
			} else { // as after the fence was restored
				unconverted.Put(t, p.Store, tt.key, "1", unconverted.Record(old.Issuer(), "s", issue(t, p.l, "s").Number()))
			}
			up := collect(SyncUp(t.Context(), p.g, old, Dir(dir), "m", deleteUp()))
			if up.count("m/z") != 1 || !errors.Is(up.err, ErrNotDeleted) || p.live("m/")["wanted"] != "1" {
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
	for r, err := range SyncUp(t.Context(), p.g, p.owner(), Dir(tree(t, map[string]string{"a": "1"})), "m", deleteUp()) {
		if last = err; r.Name == "b" {
			p.put("s", "m/f", "2")
		}
	}
	if !errors.Is(last, engine.ErrStale) || p.live("m/")["k"] != "1" {
		t.Errorf("%v; left: %v", last, p.live("m/"))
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
	up := SyncUp(t.Context(), p.g, p.owner(), Dir(dir), "m", o)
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
		collect(SyncUp(t.Context(), p.g, p.owner(), src, "m", nil)).want(t, nil, "v "+step[1])
	}
}

// If the disk is unmounted during a run, the run fails, although single files may vanish.
func TestSyncUpOfReplacedSource(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/b", "1")
	dir := tree(t, map[string]string{"c": "1"})
	var last error
	for r, err := range SyncUp(t.Context(), p.g, p.owner(), Dir(dir), "m", deleteUp()) {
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
	disk.NeedSymlinks(t)
	p := newPlace(t)
	p.put("s", "m/disk/f.csv", "1")
	dir := tree(t, map[string]string{"k.csv": "1"})
	if err := os.Symlink("nowhere", filepath.Join(dir, "disk")); err != nil {
		t.Fatal(err)
	}
	o := deleteUp()
	o.Rules = parseRules(t, "+*.csv")
	if up := p.mirror(dir, *o); up.count(ErrBadLink.Error()) != 1 || up.count("k.csv created") != 1 || up.count(" deleted") != 0 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
	o.Rules = parseRules(t, "+*.csv -/disk")
	p.mirror(dir, *o).want(t, nil, "k.csv unchanged")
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

// An overtaken mirror fails even if it has nothing to delete.
func TestOvertakenSyncUpFails(t *testing.T) {
	p := newPlace(t)
	old := p.owner()
	p.put("s", "m/a", "2")
	up := collect(SyncUp(t.Context(), engine.New(p.Store, nil), old, Dir(tree(t, map[string]string{"a": "1"})), "m", deleteUp()))
	up.want(t, engine.ErrStale)
	collect(SyncUp(t.Context(), p.g, engine.Token{}, Dir(tree(t, map[string]string{"a": "1"})), "m", nil)).want(t, engine.ErrMissingToken)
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

// afterPut is a store that calls a function after each PUT of a key other than s3fence's own.
type afterPut struct {
	engine.Store
	do func()
}

func (s afterPut) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if !engine.IsOwn(key) {
		defer s.do()
	}
	return s.Store.Put(ctx, key, r)
}

// Another file takes the name during the upload. The run fails, and the next one sends it.
func TestSyncUpOutdated(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("left out: this system can't replace an open file")
	}
	p, with := newPlace(t), remembering(t)
	dir, next := tree(t, map[string]string{"a": "1"}), filepath.Join(tree(t, map[string]string{"a": "2"}), "a")
	age(t, next, time.Minute)
	p.g = engine.New(afterPut{p.plain, func() { _ = os.Rename(next, filepath.Join(dir, "a")) }}, nil) // only the first finds it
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
	l, g := shared(t)
	resumed := issue(t, l, "s")
	for _, step := range []struct {
		src          Source
		sync, upload string
	}{
		{archive("1", time.Hour), "a created", "a created"},
		{archive("1", time.Hour), "a unchanged", "a already-applied"},
		{archive("2", time.Minute), "a replaced", "a replaced"},
	} {
		with(func(o SyncOptions) summary {
			return collect(SyncUp(t.Context(), p.g, p.owner(), step.src, "m", &SyncUpOptions{SyncOptions: o}))
		}).want(t, nil, step.sync)
		_, j, _, err := Begin(t.Context(), BeginOptions{File: file, Run: state.Run{Op: "up", Source: "zip", Target: "r"}, Token: resumed,
			Take: func(context.Context) (engine.Token, error) { return resumed, nil }})
		if err != nil {
			t.Fatal(err)
		}
		collect(Upload(t.Context(), g, resumed, step.src, "r", &UploadOptions{Journal: j})).want(t, nil, step.upload)
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, _, err := Begin(t.Context(), BeginOptions{File: file, Scope: "r"}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("without a counter: %v", err)
	}
}

// listings is a store that tells of each listing.
type listings struct {
	engine.Store
	begins func(engine.ListOptions)
}

func (s listings) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	s.begins(o)
	return s.Store.List(ctx, o)
}

// An exclusive owner lists without metadata. The fence tells it of a newer owner, though no file has changed.
func TestUnchangedExclusiveMirror(t *testing.T) {
	l, dir := local(t), tree(t, map[string]string{"a": "1"})
	g := engine.New(front.Unseal(l.Store("bucket")), nil)
	if _, err := issuer.InitExclusive(t.Context(), g, l, "s", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/m/"}}); err != nil {
		t.Fatal(err)
	}
	up := collect(SyncUp(t.Context(), g, issue(t, l, "s"), Dir(dir), "m", nil))
	up.want(t, g.Release(t.Context()), "a created")

	store := front.Unseal(l.Store("bucket"))
	watched := engine.New(listings{store, func(o engine.ListOptions) {
		if o.Metadata {
			t.Error("the listing asks for metadata")
		}
	}}, nil)
	var last error
	for r, err := range SyncUp(t.Context(), watched, issue(t, l, "s"), Dir(dir), "m", nil) {
		if last = err; r.Outcome == Unchanged {
			if _, err := g.Claim(t.Context(), issue(t, l, "s"), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !errors.Is(last, engine.ErrStale) {
		t.Errorf("the deposed mirror ended with %v", last)
	}
}

// After the caller's claim, only a deletion needs the fence before the end.
func TestSyncUpAfterClaim(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dir := tree(t, map[string]string{"a": "1"})
	store := &fenceReads{Store: p.plain}
	p.g = engine.New(store, nil)
	sync := func(failure error) summary {
		tok := claim(t, p.g, issue(t, p.l, "s"))
		store.n.Store(0)
		store.err = failure
		defer func() { store.err = nil }()
		return collect(SyncUp(t.Context(), p.g, tok, Dir(dir), "m", &SyncUpOptions{UploadOptions{Claimed: true}, SyncOptions{Delete: true}}))
	}
	if sync(nil).want(t, nil, "a unchanged"); store.n.Load() != 1 {
		t.Errorf("%d reads of the fence", store.n.Load())
	}
	p.put("s", "m/b", "1")
	if up := sync(engine.ErrDenied); up.count("access denied") != 1 || up.count("deleted") != 0 {
		t.Errorf("without the fence: %q, %v", up.lines, up.err)
	}
	sync(nil).want(t, nil, "a unchanged", "b deleted")
}

// A fenceReads store counts the reads of scope fences, which fail with err if that is set.
type fenceReads struct {
	engine.Store
	n   atomic.Int64
	err error
}

func (f *fenceReads) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if strings.HasPrefix(key, engine.RootKey("", "scopes/")) {
		if f.n.Add(1); f.err != nil {
			return engine.Object{}, nil, f.err
		}
	}
	return f.Store.Get(ctx, key, o)
}
