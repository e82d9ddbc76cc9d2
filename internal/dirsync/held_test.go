package dirsync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Changed files are written at once, although the 20 repeated ones before them must wait.
func TestHeldFilesComeLast(t *testing.T) {
	for name, up := range map[string]func(ctx context.Context, g *engine.Guard, tok engine.Token, src Source, o UploadOptions) iter.Seq2[Result, error]{
		"upload": func(ctx context.Context, g *engine.Guard, tok engine.Token, src Source, o UploadOptions) iter.Seq2[Result, error] {
			return Upload(ctx, g, tok, src, "in", &o)
		},
		"sync": func(ctx context.Context, g *engine.Guard, tok engine.Token, src Source, o UploadOptions) iter.Seq2[Result, error] {
			_, _ = g.Claim(ctx, tok, nil) // SyncUp fails without it
			return SyncUp(ctx, g, tok, src, "in", &SyncUpOptions{UploadOptions: o})
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{}
			for i := range 20 {
				files[fmt.Sprintf("a%02d", i)] = "the same"
			}
			for i := range 4 {
				files[fmt.Sprintf("b%d", i)] = "old"
			}
			dir := tree(t, files)
			synctest.Test(t, func(t *testing.T) {
				l, g := limited(t)
				var waits, read atomic.Int64
				o := UploadOptions{Concurrency: 4, Progress: func(n int64) { read.Add(n) }}
				o.Put.Wait = func(engine.Waiting) { waits.Add(1) }
				runs := 0
				run := func(ctx context.Context, each func(r Result, err error, at time.Duration)) {
					// A sync sends only what differs. The wait of the third run has freed one form.
					runs++
					for _, text := range map[int][]string{2: {"x"}, 3: {"y"}, 4: {"the same", "z"}}[runs] {
						for i := 0; name == "sync" && i < 20; i++ {
							if _, err := g.Put(ctx, issue(t, l, "s"), fmt.Sprintf("in/a%02d", i), engine.Bytes([]byte(text)), nil); err != nil {
								t.Fatal(err)
							}
						}
					}
					began := time.Now()
					read.Store(0)
					for r, err := range up(ctx, g, issue(t, l, "s"), Dir(dir), o) {
						each(r, err, time.Since(began))
					}
				}
				for range 2 { // then both forms of each ETag were there
					run(t.Context(), func(r Result, err error, at time.Duration) {
						if err != nil || at > time.Minute {
							t.Errorf("%s after %s: %v", r.Name, at, err)
						}
					})
				}
				for i := range 4 {
					write(t, filepath.Join(dir, fmt.Sprintf("b%d", i)), "new")
				}
				var order []string
				run(t.Context(), func(r Result, err error, at time.Duration) {
					order = append(order, r.Name)
					changed := r.Name[0] == 'b'
					if err != nil || r.Outcome != engine.Replaced || changed != (at < time.Minute) || at > 460*time.Second {
						t.Errorf("%s %s after %s: %v", r.Name, r.Outcome, at, err)
					}
				})
				if len(order) != 24 || read.Load() != 20*8+4*3 || waits.Load() != 4 {
					t.Errorf("%d files, %d bytes, %d waited: %v", len(order), read.Load(), waits.Load(), order)
				}

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				order = nil
				run(ctx, func(r Result, err error, at time.Duration) {
					order = append(order, r.Name)
					if waited := r.Name != "" && r.Name[0] == 'a'; waited != errors.Is(err, context.DeadlineExceeded) || at > time.Minute {
						t.Errorf("%q after %s: %v", r.Name, at, err)
					}
				})
				if slices.Sort(order); len(order) != 24 || order[0] != "a00" || order[19] != "a19" {
					t.Errorf("of 24 files, 20 of them interrupted, these have a result: %v", order)
				}
				if err := l.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A file that changes while its write waits is not uploaded as a mix.
func TestChangedWhileWaiting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("same")
	synctest.Test(t, func(t *testing.T) {
		l, g := limited(t)
		defer l.Close()
		put := func(wait func(engine.Waiting)) (engine.Result, error) {
			f, err := OpenFile(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			return f.Put(t.Context(), g, issue(t, l, "s"), "k", nil, engine.PutOptions{Wait: wait})
		}
		for range 2 {
			if _, err := put(nil); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := put(func(engine.Waiting) { write("changed meanwhile") }); !errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), "nothing was written") {
			t.Errorf("got %v", err)
		}
		if info, err := g.Stat(t.Context(), "k"); err != nil || info.Size != 4 || info.Record.Number != 2 {
			t.Errorf("%+v, %v", info, err)
		}
	})
}
