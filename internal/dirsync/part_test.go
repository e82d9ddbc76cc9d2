package dirsync

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// The files between "d" and "d/" make the walk reach the directory after a download has replaced it.
func TestSyncDownReplacesEmptyDirectory(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/d", "1")
	dst := tree(t, map[string]string{"d.1": "1", "d.2": "1"})
	if err := os.MkdirAll(filepath.Join(dst, "d/e"), 0o700); err != nil {
		t.Fatal(err)
	}
	o := SyncDownOptions{DownloadOptions: DownloadOptions{Concurrency: 1}, SyncOptions: SyncOptions{Delete: true}}
	p.down(dst, o).want(t, nil, "d fetched", "d.1 deleted", "d.2 deleted")
}

func TestConcurrentDownloadsReplaceEmptyDirectory(t *testing.T) {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for round := range 20 {
		name := fmt.Sprint(round)
		for i := range 10 {
			if err := dir.MkdirAll(filepath.Join(name, fmt.Sprint(i), "empty"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		var downloads sync.WaitGroup
		for range 4 {
			downloads.Go(func() {
				if err := appear(dir, name, func(*os.File) (time.Time, error) { return time.Time{}, nil }); err != nil {
					t.Error(err)
				}
			})
		}
		downloads.Wait()
	}
}
