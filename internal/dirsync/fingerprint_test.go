package dirsync

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// fixed is the time that a reproducible build gives all its files.
var fixed = time.Date(2010, 1, 1, 0, 0, 0, 0, time.UTC)

func writeFixed(t *testing.T, path, text string, at time.Time) {
	t.Helper()
	aTick()
	write(t, path, text)
	if err := os.Chtimes(path, at, at); err != nil {
		t.Fatal(err)
	}
}

// fixedBuilds are ways to build the file index.html, always with the same time.
func fixedBuilds(t *testing.T) map[string]func(text string) Source {
	dir := t.TempDir()
	return map[string]func(string) Source{
		"in place": func(text string) Source {
			writeFixed(t, filepath.Join(dir, "index.html"), text, fixed.Add(time.Millisecond))
			return Dir(dir)
		},
		"in a new folder": func(text string) Source {
			dir := t.TempDir()
			writeFixed(t, filepath.Join(dir, "index.html"), text, fixed)
			return Dir(dir)
		},
		"without times of change": func(text string) Source {
			return FS(fstest.MapFS{"index.html": {Data: []byte(text), ModTime: fixed}})
		},
		"in an archive": func(text string) Source {
			var b bytes.Buffer
			z := zip.NewWriter(&b)
			w, err := z.CreateHeader(&zip.FileHeader{Name: "index.html", Modified: fixed})
			if err != nil {
				t.Fatal(err)
			}
			_, werr := io.WriteString(w, text)
			cerr := z.Close()
			r, err := zip.NewReader(bytes.NewReader(b.Bytes()), int64(b.Len()))
			if err = errors.Join(werr, cerr, err); err != nil {
				t.Fatal(err)
			}
			return FS(r)
		},
	}
}

func TestFixedTimesHideNoChange(t *testing.T) {
	for name, build := range fixedBuilds(t) {
		t.Run(name, func(t *testing.T) {
			p, with := newPlace(t), remembering(t)
			file, err := state.Open(filepath.Join(t.TempDir(), "journal"))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			l, g := shared(t)
			tok := issue(t, l, "s")
			for _, step := range [][3]string{{"1.js", "created", "created"}, {"2.js", "replaced", "replaced"}, {"2.js", "unchanged", "already-applied"}} {
				src := build(step[0])
				with(func(o SyncOptions) summary {
					return collect(SyncUp(t.Context(), p.g, p.owner(), src, "m", &SyncUpOptions{SyncOptions: o}))
				}).want(t, nil, "index.html "+step[1])
				_, j, _, err := Begin(t.Context(), BeginOptions{File: file, Run: state.Run{Op: "up"}, Token: tok,
					Take: func(context.Context) (engine.Token, error) { return tok, nil }})
				if err != nil {
					t.Fatal(err)
				}
				up := collect(Upload(t.Context(), g, tok, src, "r", &UploadOptions{Journal: j}))
				up.want(t, j.Close(), "index.html "+step[2])
			}
		})
	}
}

func TestSyncDownRestoresFileWithItsOldTime(t *testing.T) {
	p, with, dir := newPlace(t), remembering(t), t.TempDir()
	p.put("s", "m/a", "1")
	down := func(o SyncOptions) summary { return p.down(dir, SyncDownOptions{SyncOptions: o}) }
	with(down).want(t, nil, "a fetched")
	was, err := os.Stat(filepath.Join(dir, "a"))
	if err != nil {
		t.Fatal(err)
	}
	writeFixed(t, filepath.Join(dir, "a"), "2", was.ModTime())
	with(down).want(t, nil, "a fetched")
	writeFixed(t, filepath.Join(dir, "a"), "1", was.ModTime())
	with(down).want(t, nil, "a unchanged")
}
