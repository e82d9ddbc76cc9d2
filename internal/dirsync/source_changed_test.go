package dirsync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
)

// writeAt writes to a file without truncating it.
func writeAt(path, text string, offset int) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text), int64(offset))
	return errors.Join(err, f.Close())
}

func TestUploadOfChangingFile(t *testing.T) {
	const size = 1 << 20
	old := strings.Repeat("1", size)
	for name, tt := range map[string]struct {
		change func(path string) error
		err    error
		want   string
	}{
		"rewritten":            {func(path string) error { return writeAt(path, strings.Repeat("2", size), 0) }, ErrChanged, "good"},
		"truncated":            {func(path string) error { return os.Truncate(path, size/2) }, ErrChanged, "good"},
		"rewritten and longer": {func(path string) error { return writeAt(path, strings.Repeat("2", size+1), 0) }, ErrChanged, "good"},
		"edited and appended": {
			func(path string) error { return errors.Join(writeAt(path, "more", size), writeAt(path, "2", 5000)) }, ErrChanged, "good",
		},
		"appended": {func(path string) error { return writeAt(path, "more", size) }, ErrChanged, "good"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.put("s", "m/a", "good")
			dir := tree(t, map[string]string{"a": old})
			var once sync.Once
			o := &UploadOptions{Progress: func(int64) {
				once.Do(func() {
					if err := tt.change(filepath.Join(dir, "a")); err != nil {
						t.Error(err)
					}
				})
			}}
			for _, err := range Upload(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "m", o) {
				if !errors.Is(err, tt.err) {
					t.Errorf("got %v, want %v", err, tt.err)
				}
			}
			if got := p.live("m/")["a"]; got != tt.want {
				t.Errorf("the object has %d bytes, want %d", len(got), len(tt.want))
			}
		})
	}
}

// The upload would send a consistent, but truncated, copy of the new content.
func TestPutOfFileRewrittenAfterOpen(t *testing.T) {
	p := newPlace(t)
	path := filepath.Join(tree(t, map[string]string{"a": "short"}), "a")
	f, err := OpenFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write(t, path, "other and longer")
	if _, err := f.Put(t.Context(), p.g, issue(t, p.l, "s"), "m/a", nil, engine.PutOptions{}); !errors.Is(err, ErrChanged) || len(p.live("m/")) != 0 {
		t.Errorf("%v, %q", err, p.live("m/"))
	}
}

func TestSyncUpOfGrowingFile(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "complete"})
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a created")
	write(t, filepath.Join(dir, "a"), "1")
	var once sync.Once
	up := p.mirror(dir, SyncUpOptions{UploadOptions: UploadOptions{Progress: func(int64) {
		once.Do(func() { write(t, filepath.Join(dir, "a"), "12") })
	}}})
	if up.count("changed while it was read; nothing was written") != 1 || p.live("m/")["a"] != "complete" {
		t.Errorf("%q, %v; the prefix has %q", up.lines, up.err, p.live("m/"))
	}
	p.mirror(dir, SyncUpOptions{}).want(t, nil, "a replaced")
}

// The object can't be taken back, but the upload must not count as a success.
func TestUploadOfFileThatGrowsDuringTheCommit(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1"})
	g := engine.New(afterPut{p.plain, func() { write(t, filepath.Join(dir, "a"), "12") }}, nil)
	defer g.Release(t.Context())
	if up := collect(Upload(t.Context(), g, issue(t, p.l, "s"), Dir(dir), "m", nil)); up.count(ErrOutdated.Error()) != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
}

// scriptedStat is a file whose Stat reports the given states in turn, and then the last one.
type scriptedStat struct {
	fs.File
	*strings.Reader
	states []*fstest.MapFile
	calls  atomic.Int64
}

func (s *scriptedStat) Read(b []byte) (int, error) { return s.Reader.Read(b) }

func (s *scriptedStat) Stat() (fs.FileInfo, error) {
	n := min(int(s.calls.Add(1)), len(s.states))
	return fstest.MapFS{"f": s.states[n-1]}.Stat("f")
}

// A writer has truncated the file, and writes its first bytes just after the file was opened.
func TestPutOfEmptyFileThatGrows(t *testing.T) {
	for name, firstRead := range map[string]string{"before the first read": "1", "after the first read": ""} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.put("s", "m/a", "good")
			f, err := newFile(&scriptedStat{Reader: strings.NewReader(firstRead), states: []*fstest.MapFile{{}, {Data: []byte("1")}}}, "f", "f")
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.Put(t.Context(), p.g, issue(t, p.l, "s"), "m/a", nil, engine.PutOptions{})
			if !errors.Is(err, ErrChanged) || p.live("m/")["a"] != "good" {
				t.Errorf("%v; the prefix has %q", err, p.live("m/"))
			}
		})
	}
}

func TestUploadOfReplacedSource(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("left out: this system can't move a directory that is being read")
	}
	move := func(dir string) error { return os.Rename(dir, dir+".old") }
	for name, tt := range map[string]struct {
		after  string
		change func(dir string) error
		want   error
	}{
		"moved":                 {"a", move, ErrChanged},
		"removed and recreated": {"a", func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)) }, ErrChanged},
		"moved after the last":  {"c", move, nil},
		"only a file removed":   {"a", func(dir string) error { return os.Remove(filepath.Join(dir, "c")) }, ErrVanished},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			dir := filepath.Join(tree(t, map[string]string{"out/a": "1", "out/b": "1", "out/c": "1"}), "out")
			var last error
			for r, err := range Upload(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "m", &UploadOptions{Concurrency: 1}) {
				last = err
				if r.Name != tt.after {
					continue
				}
				if err := tt.change(dir); err != nil {
					t.Fatal(err)
				}
			}
			if !errors.Is(last, tt.want) {
				t.Errorf("got %v, want %v", last, tt.want)
			}
		})
	}
}

// The directory of a killed or running download of a set is neither uploaded nor deleted.
func TestStagingDirectoryIsLeftAlone(t *testing.T) {
	p := newPlace(t)
	staged := fmt.Sprintf("sub/%s/deep/half", fspath.TempName())
	dir := tree(t, map[string]string{"a": "1", ".s3fence-mine/b": "1", staged: "ha"})
	collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "up", nil)).want(t, nil, "a created", ".s3fence-mine/b created")
	p.mirror(dir, *deleteUp()).want(t, nil, "a created", ".s3fence-mine/b created")
	p.down(dir, SyncDownOptions{SyncOptions: SyncOptions{Delete: true, SizeOnly: true}}).want(t, nil, "a unchanged", ".s3fence-mine/b unchanged",
		strings.TrimSuffix(staged, "/deep/half")+" kept")
	if _, err := os.Stat(filepath.Join(dir, staged)); err != nil {
		t.Error(err)
	}
}
