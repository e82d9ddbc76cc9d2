package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
	"github.com/s3fence/s3fence/localstack"
)

// After an owner has died, each command waits for it before it lists or reads, and so finds what
// the owner's delayed request has created meanwhile.
func TestCommandsOutwaitTheDead(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ line, says string }{
		{"rm -r s3://demo/out", "deleted s3://demo/out/late:"},
		{"sync --delete DIR s3://demo/out", "deleted s3://demo/out/late:"},
		{"adopt -r s3://demo/out", "adopted s3://demo/out/late:"},
		{"rm s3://demo/out/late", "deleted s3://demo/out/late:"},
		{"put DIR/late s3://demo/out/", "replaced s3://demo/out/late:"},
		{"put -r DIR s3://demo/out", "replaced s3://demo/out/late:"},
		{"cp s3://demo/out/dead s3://demo/out/late", "replaced s3://demo/out/late:"},
		{"mv s3://demo/out/dead s3://demo/out/late", "deleted s3://demo/out/dead:"},
		{"claim", "claimed scope s with token 3"},
	} {
		t.Run(tt.line, func(t *testing.T) {
			t.Parallel()
			dir, store, file := t.TempDir(), t.TempDir(), "late"
			if strings.HasPrefix(tt.line, "sync") {
				file = "other"
			}
			if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				run := func(ctx context.Context, line string, want int) (output string, took time.Duration) {
					var out locked.Buffer
					a := newApp(strings.NewReader(""), &out, &out, nil)
					args, began := strings.Fields(line), time.Now()
					for i := range args {
						args[i] = strings.Replace(args[i], "DIR", dir, 1)
					}
					if got := a.main(ctx, append(args, "--local", store, "--scope", "s")); got != want {
						t.Errorf("%s: exit code %d, want %d\n%s", line, got, want, out.String())
					}
					return out.String(), time.Since(began)
				}
				withStore := func(do func(context.Context, *localstack.Local) error) {
					l, err := localstack.Open(store, nil)
					if err == nil {
						err = errors.Join(do(t.Context(), l), l.Close())
					}
					if err != nil {
						t.Error(err)
					}
				}
				run(t.Context(), "init --exclusive s3://demo/out/", 0)
				withStore(dieWriting)
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(10*time.Second, cancel) // Ctrl-C
				if _, took := run(ctx, tt.line, 130); took != 10*time.Second {
					t.Errorf("it was interrupted after 10s, and ended after %s", took)
				}
				time.AfterFunc(100*time.Second, func() {
					withStore(func(ctx context.Context, l *localstack.Local) error {
						_, err := front.Unseal(l.Store("demo")).Put(ctx, "out/late", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))})
						return err
					})
				})
				out, took := run(t.Context(), tt.line, 0)
				if took < 150*time.Second || took > 160*time.Second || !strings.Contains(out, tt.says) || !strings.Contains(out, "token 1 (the dead job)") {
					t.Errorf("after %s:\n%s", took, out)
				}
				if _, took := run(t.Context(), "claim", 0); took != 0 {
					t.Errorf("the next owner waited %s", took)
				}
			})
		})
	}
}

// dieWriting leaves scope s as an owner does that was killed after a write.
func dieWriting(ctx context.Context, l *localstack.Local) error {
	tok, err := l.Issue(ctx, "s")
	if err == nil {
		_, err = engine.New(front.Unseal(l.Store("demo")), &engine.Options{Holder: "the dead job"}).Put(ctx, tok, "out/dead", engine.Bytes(nil), nil)
	}
	return err
}
