package dirsync

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// downFor is a store that can't be reached for the content of some keys.
type downFor struct {
	engine.Store
	down func(key string) bool
}

func (s downFor) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if s.down(key) {
		return engine.Object{}, nil, engine.ErrNotSent
	}
	return s.Store.Get(ctx, key, o)
}

func (s downFor) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if s.down(key) {
		return engine.PutResult{}, engine.ErrNotSent
	}
	return s.Store.Put(ctx, key, r)
}

func TestOutageEndsATransfer(t *testing.T) {
	files := map[string]string{}
	for i := range 40 {
		files[fmt.Sprintf("%02d", i)] = "x"
	}
	dir := tree(t, files)
	serial := UploadOptions{Concurrency: 1}
	for name, transfer := range map[string]func(*testing.T, *engine.Guard, engine.Token) summary{
		"Upload": func(t *testing.T, g *engine.Guard, tok engine.Token) summary {
			return collect(Upload(t.Context(), g, tok, Dir(dir), "new", &serial))
		},
		"SyncUp": func(t *testing.T, g *engine.Guard, tok engine.Token) summary {
			if _, err := g.Claim(t.Context(), tok, nil); err != nil {
				t.Fatal(err)
			}
			return collect(SyncUp(t.Context(), g, tok, Dir(dir), "new", &SyncUpOptions{UploadOptions: serial}))
		},
		"Download": func(t *testing.T, g *engine.Guard, _ engine.Token) summary {
			return collect(Download(t.Context(), g, "old/", t.TempDir(), &DownloadOptions{Concurrency: 1}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			for bad, want := range map[string]int{"0123456789": 8, "02468": 20} {
				p := newPlace(t)
				for name := range files {
					p.put("s", "old/"+name, "x")
				}
				down := func(key string) bool { return !engine.IsOwn(key) && strings.Contains(bad, key[len(key)-1:]) }
				g := engine.New(downFor{p.plain, down}, &engine.Options{Backoff: func(int) time.Duration { return 0 }})
				got := transfer(t, g, issue(t, p.l, "s"))
				if stopped := strings.Contains(fmt.Sprint(got.err), "stopped"); got.count("gave up") != want || stopped != (want == 8) {
					t.Errorf("keys that end in one of %s fail: %q, %v", bad, got.lines, got.err)
				}
			}
		})
	}
}
