package dirsync

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func modTime(t *testing.T, path string) time.Time {
	t.Helper()
	fi, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return fi.ModTime()
}

// Download leaves files with the time of the download, which is not that of their objects.
func TestSyncDownAfterDownload(t *testing.T) {
	for name, tt := range map[string]struct {
		place   func(*testing.T) *place
		outcome string
		gets    int64
	}{
		"MD5s":      {func(t *testing.T) *place { return placeIn(t, withMD5s(t)) }, "unchanged", 1},
		"checksums": {newPlace, "unchanged", 1},
		"neither": {func(t *testing.T) *place {
			p := newPlace(t)
			p.g = engine.New(unsummed{p.plain}, nil)
			return p
		}, "fetched", 2},
	} {
		t.Run(name, func(t *testing.T) {
			p := tt.place(t)
			dir := t.TempDir()
			p.put("s", "m/same", "1")
			p.put("s", "m/edited", "1")
			collect(Download(t.Context(), p.g, "m", dir, nil)).want(t, nil, "edited fetched", "same fetched")
			same := filepath.Join(dir, "same")
			writeFixed(t, same, "1", fixed)
			writeFixed(t, filepath.Join(dir, "edited"), "2", fixed)

			p.down(dir, SyncDownOptions{DownloadOptions: DownloadOptions{DryRun: true}}).want(t, nil, "edited fetched", "same "+tt.outcome)
			if !modTime(t, same).Equal(fixed) {
				t.Error("a dry run has set the time")
			}
			p.gets.Store(0)
			p.down(dir, SyncDownOptions{}).want(t, nil, "edited fetched", "same "+tt.outcome)
			if b, err := os.ReadFile(filepath.Join(dir, "edited")); string(b) != "1" || p.gets.Load() != tt.gets {
				t.Errorf("%q, %v after %d GETs", b, err, p.gets.Load())
			}
			if info, err := p.g.Stat(t.Context(), "m/same"); err != nil || !sameSecond(modTime(t, same), info.LastModified) {
				t.Errorf("the file is from %v, and its object from %v: %v", modTime(t, same), info.LastModified, err)
			}
		})
	}
}

func TestSyncDownReplacesFileEditedDuringComparison(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dir := tree(t, map[string]string{"a": "1"})
	p.g = engine.New(afterHead{p.plain, func() { write(t, filepath.Join(dir, "a"), "1 and more") }}, nil)
	p.down(dir, SyncDownOptions{}).want(t, nil, "a fetched")
}

// An afterHead is a store that calls do after each HEAD.
type afterHead struct {
	engine.Store
	do func()
}

func (a afterHead) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	defer a.do()
	return a.Store.Head(ctx, key, o)
}

func TestSyncDownDeletesCopyOfTombstone(t *testing.T) {
	p := placeIn(t, withMD5s(t))
	p.put("s", "m/a", "1")
	p.bury("m/gone")
	_, body, err := p.Store.Get(t.Context(), "m/gone", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	dir := tree(t, map[string]string{"gone": readAll(t, body)})
	p.down(dir, SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}).want(t, nil, "a fetched", "gone deleted")
}
