package main

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
)

// --timeout also limits the search for the scope, which is a command's first request.
func TestTimeoutOnASilentStore(t *testing.T) {
	const scope = " --scope s3://data/out/"
	for _, line := range []string{
		"put - s3://data/out/k" + scope,
		"cp s3://data/in s3://data/out/k" + scope,
		"mv s3://data/out/j s3://data/out/k" + scope,
		"rm s3://data/out/k" + scope,
		"adopt s3://data/out/k" + scope,
		"sync internal/traits s3://data/out/" + scope,
		"publish internal/traits s3://data/out/" + scope,
		"publish gc s3://data/out/" + scope,
		"claim" + scope,
		"lease break --yes s3://data/out/",
		"leave --yes s3://data/out/",
		"leave --yes -r s3://data/out/",
	} {
		t.Run(line, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // a bubble must end empty
				env := map[string]string{"S3FENCE_LOCAL": t.TempDir()}
				if code, said := call(t, env, nil, strings.Fields("claim"+scope)...); code != 0 {
					t.Fatal(said)
				}
				var said locked.Buffer
				a := newApp(strings.NewReader("x"), &said, &said, nil)
				a.settings.Getenv = func(name string) string { return env[name] }
				a.adapt = func(s *site.Site) {
					s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
						b, err := a.stores.Bucket(ctx, name)
						b.Store = distantStore{b.Store, func(string, string) time.Duration { return 4 * time.Minute }}
						return b, err
					}
				}
				begun := time.Now()
				code := a.main(t.Context(), strings.Fields(line+" --timeout 2s"))
				if took := time.Since(begun); code != cli.ExitInterrupted || took != 2*time.Second || !strings.Contains(said.String(), "--timeout has expired") {
					t.Errorf("exit code %d after %v: %s", code, took, &said)
				}
			})
		})
	}
}

// The release of the scope does not wait for a frozen store much beyond --timeout.
func TestTimeoutOnAStoreThatFreezesDuringAWrite(t *testing.T) {
	for _, line := range []string{"put - s3://data/out/k", "put -r internal/localio s3://data/out/", "sync internal/localio s3://data/out/"} {
		t.Run(line, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // a bubble must end empty
				env := map[string]string{"S3FENCE_LOCAL": t.TempDir(), "S3FENCE_SCOPE": "s3://data/out/"}
				if code, said := call(t, env, nil, "claim"); code != 0 {
					t.Fatal(said)
				}
				var frozen atomic.Bool
				freezing := func(method, key string) time.Duration {
					if method == "PUT" && strings.HasPrefix(key, "out/") {
						frozen.Store(true)
					}
					if frozen.Load() {
						return 30 * time.Minute
					}
					return 0
				}
				var said locked.Buffer
				a := newApp(strings.NewReader("x"), &said, &said, nil)
				a.settings.Getenv = func(name string) string { return env[name] }
				a.adapt = func(s *site.Site) {
					s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
						b, err := a.stores.Bucket(ctx, name)
						b.Store = distantStore{b.Store, freezing}
						return b, err
					}
				}
				begun := time.Now()
				code := a.main(t.Context(), strings.Fields(line+" --timeout 2s"))
				if took := time.Since(begun); code == 0 || took > 27*time.Second || !frozen.Load() {
					t.Errorf("exit code %d after %v: %s", code, took, &said)
				}
			})
		})
	}
}
