package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
	"github.com/s3fence/s3fence/localstack"
)

// interruptedClaim runs a command, and interrupts it after the store has applied its claim, but before the response.
func interruptedClaim(t *testing.T, env map[string]string, line string) (code int, output string) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	slow := func(method, key string) time.Duration {
		if method != "PUT" || !strings.HasPrefix(key, ".s3fence/scopes/") {
			return 0
		}
		time.AfterFunc(3*time.Second, interrupt)
		return 4 * time.Second
	}
	var said locked.Buffer
	a := newApp(strings.NewReader("x"), &said, &said, nil)
	a.settings.Getenv = func(name string) string { return env[name] }
	a.adapt = func(s *site.Site) {
		s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
			b, err := a.stores.Bucket(ctx, name)
			b.Store = distantStore{b.Store, slow}
			return b, err
		}
	}
	code = a.main(ctx, strings.Fields(line))
	return code, said.String()
}

func TestInterruptedClaimHasAnUnknownOutcome(t *testing.T) {
	for _, tt := range []struct{ first, line, shows, again string }{
		{"claim", "claim", "token 2", "claim"},
		{"claim", "token issue", "token 2", "token issue"},
		{"claim --number 1", "claim --number 5", "token 5", "claim --number 5.2"},
	} {
		t.Run(tt.line, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // a bubble must end empty
				env := map[string]string{"S3FENCE_LOCAL": t.TempDir(), "S3FENCE_SCOPE": "s3://data/out/"}
				succeeds := func(line, says string) {
					t.Helper()
					if code, said := call(t, env, nil, strings.Fields(line)...); code != 0 || !strings.Contains(said, says) {
						t.Fatalf("%s: exit code %d: %s", line, code, said)
					}
				}
				succeeds(tt.first, "")
				code, said := interruptedClaim(t, env, tt.line)
				if code != 16 || strings.Contains(said, "nothing was written") || !strings.Contains(said, "hint: repeat the command") {
					t.Errorf("exit code %d: %s", code, said)
				}
				succeeds("claim --show", tt.shows)
				succeeds(tt.again, "")
			})
		})
	}
}

// The wait for the previous owner's requests follows the claim.
func TestClaimInterruptedDuringItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // a bubble must end empty
		env := map[string]string{"S3FENCE_LOCAL": t.TempDir(), "S3FENCE_SCOPE": "s"}
		if code, said := call(t, env, nil, "init", "--scope", "s", "--exclusive", "s3://demo/out/"); code != 0 {
			t.Fatal(said)
		}
		l, err := localstack.Open(env["S3FENCE_LOCAL"], nil)
		if err == nil {
			err = errors.Join(dieWriting(t.Context(), l), l.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		code, said := call(t, env, nil, "claim", "--timeout", "2s")
		if code != cli.ExitInterrupted || strings.Contains(said, "nothing was written") || !strings.Contains(said, "the scope is claimed") {
			t.Errorf("exit code %d: %s", code, said)
		}
	})
}
