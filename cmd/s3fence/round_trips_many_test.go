package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/site"
)

// fenceReadings is a bucket that counts the readings of scope fences.
type fenceReadings struct {
	faulty
	n *atomic.Int64
}

func (s fenceReadings) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	if strings.HasPrefix(key, guard.RootKey("", "scopes/")) {
		s.n.Add(1)
	}
	return s.faulty.Get(ctx, key, o)
}

func TestPutManyReadsItsFenceTwice(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	inHistory(t, "with a token or a scope", func(l *life) {
		l.exits(0, "claim --scope "+lifeFolder)
		_, token, _ := (&process{life: l}).run("token", "issue", "--scope", lifeFolder)
		token = "--token=" + strings.TrimSpace(token)
		for _, tt := range [][2]string{{token, "claims/"}, {token, "joins/"}, {"--scope=" + lifeFolder, "fresh/"}} {
			var readings atomic.Int64
			a := &app{streams: streams{stdout: io.Discard, stderr: l.Output()}, settings: settings{getenv: func(string) string { return "" }}, local: l.local}
			a.adapt = func(s *site.Site) {
				s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
					b, err := a.openStore(ctx, name)
					b.Store = fenceReadings{faulty{b.Store, &process{life: l}, name}, &readings}
					return b, err
				}
			}
			code := a.main(l.Context(), []string{"put", "--local", l.dir, "-r", tt[0], dir, lifeFolder + tt[1]})
			if n := readings.Load(); code != 0 || n > 2 {
				l.Errorf("%s: exit code %d after %d readings", tt[1], code, n)
			}
		}
	})
}
