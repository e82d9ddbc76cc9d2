package publish_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A gauge records the most calls that were in progress concurrently.
type gauge struct {
	mu        sync.Mutex
	now, most int
}

func (g *gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.most = max(g.most, g.now)
}

func (g *gauge) spend(d time.Duration) {
	g.add(1)
	time.Sleep(d)
	g.add(-1)
}

func TestConcurrency(t *testing.T) {
	for name, c := range map[string]struct{ files, size, given, want int }{
		"small files":        {files: 300, size: 10, want: 256},
		"large files":        {files: 40, size: 1 << 20, want: 16},
		"given, small files": {files: 40, size: 10, given: 3, want: 3},
		"given, large files": {files: 20, size: 1 << 20, given: 20, want: 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := mems3.New()
				p := newPublisher(newGuard(t, m))
				var opening, open, gets gauge
				m.Before = func(op, key string) error {
					switch {
					case !strings.HasPrefix(key, "ds/data/"):
					case op == "get":
						gets.spend(100 * time.Millisecond)
					case op == "put":
						time.Sleep(100 * time.Millisecond)
					}
					return nil
				}
				content := make([]byte, c.size)
				files := make([]publish.File, c.files)
				for i := range files {
					files[i] = publish.File{Name: fmt.Sprint(i), Open: func() (engine.Body, func() error, error) {
						open.add(1)
						opening.spend(time.Millisecond)
						return engine.Bytes(content), func() error { open.add(-1); return nil }, nil
					}}
				}
				if _, err := p.Publish(t.Context(), token(t, 1), "ds", files, &publish.Options{Concurrency: c.given}); err != nil {
					t.Fatal(err)
				}
				set, err := p.Resolve(t.Context(), "ds", nil)
				if err == nil {
					err = p.Download(t.Context(), set, filepath.Join(t.TempDir(), "copy"), &publish.DownloadOptions{Concurrency: c.given})
				}
				if err != nil {
					t.Fatal(err)
				}
				if open.most != c.want || gets.most != c.want || opening.most > max(c.given, 16) {
					t.Errorf("at most %d files were opening, %d open and %d downloading, want %d", opening.most, open.most, gets.most, c.want)
				}
			})
		})
	}
}
