package dirsync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/engine"
)

// An unset variable must not mirror the working directory.
func TestNoSource(t *testing.T) {
	p := newPlace(t)
	for _, src := range []Source{Dir(""), FS(nil), {}} {
		collect(SyncUp(t.Context(), p.g, p.owner(), src, "m", deleteUp())).want(t, engine.ErrInvalid)
		collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), src, "m", nil)).want(t, engine.ErrInvalid)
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

// streamOnly hides a file's ReadAt.
type streamOnly struct{ fs.File }

func TestSecondPutOfAStream(t *testing.T) {
	for content, want := range map[string]error{"text": engine.ErrInvalid, "": nil} {
		l, g := shared(t)
		tok := issue(t, l, "s")
		opened, _ := fstest.MapFS{"f": {Data: []byte(content)}}.Open("f")
		f, err := newFile(streamOnly{opened}, "f", "f")
		if err != nil {
			t.Fatal(err)
		}
		// Only the second of these reads the stream.
		for _, o := range []engine.PutOptions{{DryRun: true}, {WriteID: engine.WriteID{1}}, {DryRun: true, WriteID: engine.WriteID{1}}} {
			if _, err := f.Put(t.Context(), g, tok, "first", nil, o); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := f.Put(t.Context(), g, tok, "second", nil, engine.PutOptions{}); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", content, err, want)
		}
	}
}
