package dirsync

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// aTick waits until a file that was written before is older than what is sent now. It uses
// real time, because file times come from the system's last tick.
func aTick() { time.Sleep(25 * time.Millisecond) }

// Only what changed is sent, and what is gone is deleted.
func TestSyncUp(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1", "b": "2", "sub/c": "3", "sub/d": "4"})
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a created", "b created", "sub/c created", "sub/d created")
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a unchanged", "b unchanged", "sub/c unchanged", "sub/d unchanged")

	write(t, filepath.Join(dir, "a"), "longer")    // the size
	write(t, filepath.Join(dir, "b"), "x")         // the time
	write(t, filepath.Join(dir, "sub/older"), "5") // new, and old
	age(t, filepath.Join(dir, "sub/older"), time.Hour)
	if err := os.Remove(filepath.Join(dir, "sub/d")); err != nil {
		t.Fatal(err)
	}
	dry := p.mirror(dir, SyncUpOptions{UploadOptions: UploadOptions{Put: engine.PutOptions{DryRun: true}}, SyncOptions: SyncOptions{Delete: true}})
	dry.want(t, nil, "a replaced", "b replaced", "sub/c unchanged", "sub/older created", "sub/d deleted")
	if got := p.live("m/"); got["a"] != "1" || got["sub/d"] != "4" || len(got) != 4 {
		t.Errorf("after a dry run: %v", got)
	}
	aTick() // or what was just written is sent twice
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a replaced", "b replaced", "sub/c unchanged", "sub/older created")
	up := p.mirror(dir, SyncUpOptions{SyncOptions: SyncOptions{Delete: true}})
	up.want(t, nil, "a unchanged", "b unchanged", "sub/c unchanged", "sub/older unchanged", "sub/d deleted")
	want := map[string]string{"a": "longer", "b": "x", "sub/c": "3", "sub/older": "5"}
	if got := p.live("m/"); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	// A tombstone is not an object: it is not deleted again, and a file can replace it.
	p.bury("m/sub/d")
	p.mirror(dir, SyncUpOptions{SyncOptions: SyncOptions{Delete: true, MaxDelete: NoDeletions}}).
		want(t, nil, "a unchanged", "b unchanged", "sub/c unchanged", "sub/older unchanged")
	write(t, filepath.Join(dir, "sub/d"), "4")
	age(t, filepath.Join(dir, "sub/d"), time.Hour)
	if up := p.mirror(dir, SyncUpOptions{}); up.count("sub/d replaced") != 1 {
		t.Error(up.lines)
	}
}

// A file that is older than its tombstone and has the same size does not count as unchanged,
// however the store lists.
func TestSyncUpOverTombstoneOfItsSize(t *testing.T) {
	for _, lists := range []bool{false, true} {
		p := newPlace(t)
		if lists {
			p.g = engine.New(p.Store, nil)
		}
		p.put("s", "m/a", "1")
		size := p.bury("m/a")
		dir := tree(t, map[string]string{"a": strings.Repeat("x", size)})
		age(t, filepath.Join(dir, "a"), time.Hour)
		p.mirror(dir, SyncUpOptions{SyncOptions: SyncOptions{SizeOnly: true}}).want(t, nil, "a replaced")
	}
}

// Nothing of another scope is deleted, nothing that was
// written after it was listed, and nothing outside the prefix.
func TestSyncUpDeletesOnlyItsOwn(t *testing.T) {
	for _, lists := range []bool{false, true} {
		p := newPlace(t)
		if lists {
			p.g = engine.New(p.Store, nil)
		}
		p.put("s", "m/gone", "1")
		p.put("s", "m/rewritten", "1")
		p.put("s", "mirror", "1")
		p.put("s", "m", "1")
		p.put("s", "m/folder/", "")
		p.put("other", "m/others", "1")
		if _, err := p.Put(t.Context(), "m/unfenced", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)}); err != nil {
			t.Fatal(err)
		}
		dir := tree(t, map[string]string{"a": "1", "b": "1"})
		tok := p.owner()
		var up summary
		for r, err := range SyncUp(t.Context(), p.g, tok, Dir(dir), "m", &SyncUpOptions{UploadOptions{Put: engine.PutOptions{Sequence: 2}}, SyncOptions{Delete: true}}) {
			if r.Key == "" {
				up.err = err
				continue
			}
			if r.Name == "b" { // the listing may have ended; nothing is deleted yet
				if _, err := p.g.Put(t.Context(), tok, "m/rewritten", engine.Bytes([]byte("1")), nil); err != nil {
					t.Fatal(err)
				}
			}
			if err != nil {
				t.Error(err)
			}
			up.lines = append(up.lines, fmt.Sprintf("%s %s %v", r.Name, r.Outcome, r.Why))
		}
		// With one number per writer it is the ETag that tells them apart.
		kept := "rewritten kept precondition failed"
		if slices.Contains(up.lines, "rewritten deleted <nil>") {
			kept = "rewritten deleted <nil>"
		}
		up.want(t, engine.ErrScopeMismatch, "a created <nil>", "b created <nil>", "gone deleted <nil>", kept,
			"others kept scope mismatch", "unfenced deleted <nil>", "folder/ kept it is a folder marker")
		live := p.live("")
		for _, key := range []string{"mirror", "m", "m/others", "m/folder/"} {
			if _, ok := live[key]; !ok {
				t.Errorf("%s is gone", key)
			}
		}
	}
}

// What is written between the listing and the deletions stays.
func TestSyncUpKeepsWhatCameLater(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/rewritten", "1")
	dir := tree(t, map[string]string{"a": "1"})
	tok := p.owner()
	p.afterList = func() {
		for _, key := range []string{"m/rewritten", "m/new"} {
			if _, err := p.g.Put(t.Context(), tok, key, engine.Bytes([]byte("1")), nil); err != nil {
				t.Error(err)
			}
		}
	}
	o := deleteUp()
	o.Put.Sequence = 2
	up := collect(SyncUp(t.Context(), p.g, tok, Dir(dir), "m", o))
	up.want(t, nil, "a created", "rewritten kept")
	if i := slices.IndexFunc(up.results, func(r Result) bool { return r.Name == "rewritten" }); i < 0 || up.results[i].Why != engine.ErrPreconditionFailed {
		t.Errorf("%+v", up.results)
	}
	if got := p.live("m/"); len(got) != 3 {
		t.Error(got)
	}
}

// Mirrors can destroy data. Nothing is deleted if the source is empty, if there would be too
// many deletions, or if anything could not be read or sent.
func TestSyncUpRefuses(t *testing.T) {
	del := func(o SyncOptions) SyncUpOptions { o.Delete = true; return SyncUpOptions{SyncOptions: o} }
	full := func(t *testing.T) *place {
		p := newPlace(t)
		for _, name := range []string{"a", "b", "c", "dir/x", "dir/y"} {
			p.put("s", "m/"+name, "1")
		}
		return p
	}
	t.Run("an empty source", func(t *testing.T) {
		p := full(t)
		empty, heads := t.TempDir(), p.heads.Load()
		p.mirror(empty, del(SyncOptions{})).want(t, ErrEmptySource)
		p.mirror(filepath.Join(empty, "missing"), del(SyncOptions{AllowEmptySource: true})).want(t, fs.ErrNotExist)
		write(t, filepath.Join(empty, "x.tmp"), "")
		o := del(SyncOptions{})
		o.Rules = parseRules(t, "-*.tmp")
		p.mirror(empty, o).want(t, ErrEmptySource)
		if p.heads.Load() > heads {
			t.Errorf("%d looks", p.heads.Load()-heads)
		}
		if got := p.live("m/"); len(got) != 5 {
			t.Error(got)
		}
		o.AllowEmptySource = true
		p.mirror(empty, o).want(t, nil, "a deleted", "b deleted", "c deleted", "dir/x deleted", "dir/y deleted")
	})
	t.Run("a source that is empty a moment later", func(t *testing.T) {
		p := full(t)
		dir := tree(t, map[string]string{"a": "1"})
		src := Source{&unmounted{dirFS: dirFS(dir), then: dirFS(t.TempDir())}, dir}
		up := collect(SyncUp(t.Context(), p.g, p.owner(), src, "m", &SyncUpOptions{SyncOptions: SyncOptions{Delete: true}}))
		up.want(t, ErrEmptySource)
		if got := p.live("m/"); len(got) != 5 {
			t.Error(got)
		}
	})
	t.Run("too many", func(t *testing.T) {
		p := full(t)
		dir := tree(t, map[string]string{"a": "1", "new": "1"})
		for _, most := range []int{NoDeletions, 1, 3} {
			up := p.mirror(dir, del(SyncOptions{MaxDelete: most}))
			if up.count("deleted") != 0 || !errors.Is(up.err, ErrTooManyDeletions) {
				t.Errorf("%d: %v, %v", most, up.lines, up.err)
			}
		}
		up := p.mirror(dir, del(SyncOptions{MaxDelete: 4}))
		if up.count("deleted") != 4 || up.err != nil {
			t.Errorf("%v, %v", up.lines, up.err)
		}
	})
	t.Run("what can't be read counts as present", func(t *testing.T) {
		p := full(t)
		dir := tree(t, map[string]string{"a": "1", "dir/x": "1", "new": "1"})
		src := Source{denying{dirFS(dir), []string{"dir"}}, dir}
		up := collect(SyncUp(t.Context(), p.g, p.owner(), src, "m", &SyncUpOptions{SyncOptions: SyncOptions{Delete: true}}))
		if up.count("deleted") != 0 || !errors.Is(up.err, ErrNotDeleted) || up.count("new created") != 1 || up.count("permission denied") != 1 {
			t.Errorf("%v, %v", up.lines, up.err)
		}
		if !strings.Contains(up.err.Error(), "deletions skipped: 2") { // b and c, but not the files in dir
			t.Error(up.err)
		}
	})
	t.Run("a refused upload", func(t *testing.T) {
		p := full(t)
		p.put("other", "m/theirs", "1")
		dir := tree(t, map[string]string{"a": "1", "theirs": "longer"})
		up := p.mirror(dir, del(SyncOptions{}))
		if up.count("deleted") != 0 || !errors.Is(up.err, ErrNotDeleted) || up.count("theirs: ") != 1 {
			t.Errorf("%v, %v", up.lines, up.err)
		}
	})
	t.Run("wrong calls", func(t *testing.T) {
		p := full(t)
		dir := tree(t, map[string]string{"a": "1"})
		for _, o := range []SyncUpOptions{
			{SyncOptions: SyncOptions{Checksum: true, SizeOnly: true}},
			{UploadOptions: UploadOptions{Put: engine.PutOptions{WriteID: engine.WriteID{1}}}},
			{UploadOptions: UploadOptions{Journal: &state.Journal{}}},
		} {
			p.mirror(dir, o).want(t, engine.ErrInvalid)
		}
	})
}

// unmounted is a folder whose contents change after the first read.
type unmounted struct {
	dirFS
	then dirFS
	read bool
}

func (u *unmounted) Open(name string) (fs.File, error) {
	if name == "." && u.read {
		u.dirFS = u.then
	}
	u.read = true
	return u.dirFS.Open(name)
}

// Skipped files do not count as deleted: unfollowed links and their targets, the caller's own
// files, partial downloads and excluded files.
func TestSyncUpKeepsWhatIsPresent(t *testing.T) {
	disk.NeedSymlinks(t)
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1", "own": "", fspath.TempName(): ""})
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	part := entries[0].Name() // some disks list it in lower case
	for _, name := range []string{"link", "up/x", "own", part, "skip/x", "a.tmp", "gone"} {
		p.put("s", "m/"+name, "1")
	}
	for from, to := range map[string]string{"link": "a", "up": ".."} {
		if err := os.Symlink(to, filepath.Join(dir, from)); err != nil {
			t.Fatal(err)
		}
	}
	o := SyncUpOptions{SyncOptions: SyncOptions{Delete: true}}
	o.Rules, o.NoFollow, o.Leave = parseRules(t, "-skip/* -*.tmp"), true, []string{filepath.Join(dir, "own")}
	p.mirror(dir, o).want(t, nil, "a created", "gone deleted", "link kept", "up/x kept", "own kept", part+" kept")
}

// Checksum detects a file that was replaced by an older one, and skips a file if only its time
// differs.
func TestSyncUpChecksum(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"older": "1", "touched": "1", "same": "1"})
	p.mirror(dir, SyncUpOptions{})
	write(t, filepath.Join(dir, "older"), "2")
	age(t, filepath.Join(dir, "older"), time.Hour)
	age(t, filepath.Join(dir, "touched"), -time.Hour)
	p.mirror(dir, SyncUpOptions{SyncOptions: SyncOptions{Checksum: true}}).want(t, nil, "older replaced", "same unchanged", "touched unchanged")
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "older unchanged", "same unchanged", "touched unchanged")
}

// Remembering what was sent detects a file that was replaced by an older one, and an object
// that another writer replaced.
func TestSyncUpRemembers(t *testing.T) {
	p := newPlace(t)
	dir, with := tree(t, map[string]string{"older": "1", "touched": "1", "same": "1", "theirs": "1"}), remembering(t)
	mirror := func() summary {
		return with(func(o SyncOptions) summary { return p.mirror(dir, SyncUpOptions{SyncOptions: o}) })
	}
	// It also learns about a file that was sent before there was a Mirror.
	p.put("s", "m/older", "1")
	mirror().want(t, nil, "older unchanged", "same created", "theirs created", "touched created")
	mirror().want(t, nil, "older unchanged", "same unchanged", "theirs unchanged", "touched unchanged")
	write(t, filepath.Join(dir, "older"), "2")
	age(t, filepath.Join(dir, "older"), time.Hour)
	age(t, filepath.Join(dir, "touched"), time.Hour)
	p.put("s", "m/theirs", "2")
	mirror().want(t, nil, "older replaced", "same unchanged", "theirs replaced", "touched unchanged")
	if got := p.live("m/"); got["older"] != "2" || got["theirs"] != "1" {
		t.Error(got)
	}
}

// Where the ETags are MD5s, an unchanged tree needs no per-object request.
func TestSyncUpRequests(t *testing.T) {
	p := placeIn(t, withMD5s(t))
	files := map[string]string{}
	for i := range 300 {
		files[fmt.Sprintf("d%d/%03d", i%3, i)] = strings.Repeat("x", i%80)
	}
	dir := tree(t, files)
	p.mirror(dir, SyncUpOptions{})
	p.heads.Store(0)
	if up := p.mirror(dir, SyncUpOptions{SyncOptions: SyncOptions{Delete: true}}); up.count("unchanged") != 300 || p.heads.Load() != 0 {
		t.Errorf("%d unchanged, %d looks", up.count("unchanged"), p.heads.Load())
	}
	p.gets.Store(0)
	p.heads.Store(0)
	dst := t.TempDir()
	if down := p.down(dst, SyncDownOptions{}); down.count("fetched") != 300 || p.gets.Load() != 300 {
		t.Errorf("%d fetched, %d requests", down.count("fetched"), p.gets.Load())
	}
	p.gets.Store(0)
	if down := p.down(dst, SyncDownOptions{}); down.count("unchanged") != 300 || p.gets.Load()+p.heads.Load() != 0 {
		t.Errorf("%d unchanged, %d requests", down.count("unchanged"), p.gets.Load()+p.heads.Load())
	}
}

// Candidates come back as they were added, and take little space.
func TestCandidates(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		all := rapid.SliceOf(rapid.Custom(func(rt *rapid.T) listedObject {
			return listedObject{rapid.StringMatching(`[ab/ü]{0,12}`).Draw(rt, "key"), rapid.StringMatching(`"?[0-9a-f]{0,8}"?`).Draw(rt, "etag")}
		})).Draw(rt, "all")
		var c candidates
		for _, l := range all {
			c.add(l)
		}
		var got []listedObject
		for l := range c.all {
			got = append(got, l)
		}
		if !slices.Equal(got, all) || c.n != len(all) {
			rt.Fatalf("%v, want %v", got, all)
		}
	})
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
