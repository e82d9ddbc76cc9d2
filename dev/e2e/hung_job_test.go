//go:build unix

package e2e

import (
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A job that hangs, and still renews its lease, is displaced by one command of a process that
// shares only the issuer and the store with it.
func TestHungJob(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	onEachIssuer(t, "hung", func(t *testing.T, env []string, bucket string) {
		// The cases wait for their heartbeats side by side.
		var cases sync.WaitGroup
		defer cases.Wait()
		for _, tt := range []struct {
			scope string
			cure  []string
		}{
			{"break", []string{"lease", "break", "--yes"}},
			{"take-over", []string{"run", "--take-over"}},
		} {
			scope, key, root := tt.scope, bucket+"/"+tt.scope+"/k", bucket+"/root"
			s3fenceSays(t, env, "init", "--scope", scope, "--root", root, "--exclusive", bucket+"/"+scope+"/")
			test := func(t *testing.T) {
				// The job's last words are a write, when it is told to stop.
				job := begin(t, nil, env, "run", "--scope", scope, "--root", root, "--ttl", liveTTL, "--grace", "1m", "--owner", "monday", "--", "sh", "-c", `
				trap 'echo late | s3fence put - $0.late; echo late write $?; exit' TERM
				echo monday | s3fence put -q - $0
				sleep 1000 & echo hangs; wait`, key)
				job.line("hangs")

				cure := append(tt.cure, "--scope", scope, "--owner", "operator")
				if cure[0] == "run" {
					cure = append(cure, "--", "true")
				}
				s3fenceSays(t, env, cure...)

				if said := job.end(10); said != "late write 10\n" || !strings.Contains(job.stderr(), "(operator)") {
					t.Errorf("%s: the job said %q and\n%s", scope, said, job.stderr())
				}
				if said := s3fenceSays(t, env, "stat", "--root", root, key); !strings.Contains(said, "(monday)") {
					t.Errorf("%s: %s", scope, said)
				}
				s3fenceSays(t, env, "run", "--scope", scope, "--root", root, "--wait", "-1s", "--no-wait", "--", "true")
			}
			cases.Go(func() { t.Run(scope, test) })
		}
	})
}

// A numbered scope has no lease. The next build displaces one that hangs.
func TestHungBuild(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := append(embedded(t), "S3FENCE_ROOT=s3://www")
	const scope = "site"
	s3fenceSays(t, env, "init", "--numbered", "--scope", scope, "--exclusive", "s3://www/site/")
	job := begin(t, nil, env, "run", "--scope", scope, "--number", "41", "--ttl", "1s", "--", "sh", "-c", "echo hangs; sleep 1000")
	job.line("hangs")
	s3fenceSays(t, env, "run", "--scope", scope, "--number", "42.2", "--owner", "build 42", "--", "true")
	if job.end(10); !strings.Contains(job.stderr(), "claimed with 42.2 by ") || !strings.Contains(job.stderr(), "(build 42)") {
		t.Error(job.stderr())
	}
}

// Serve gives up its lease as run does, although no program writes through it.
func TestIdleServeIsDisplaced(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := append(jobEnv(t), "S3FENCE_SCOPE=s")
	for _, cure := range [][]string{{"lease", "break", "--yes"}, {"run", "--take-over", "--", "true"}} {
		s := newSidecar(t, env, "--lease", "--ttl", liveTTL, "s3://demo")
		s3fenceSays(t, env, cure...)
		s.end(10)
		if said := s3fenceSays(t, env, "lease", "show"); !strings.Contains(said, "is free") {
			t.Errorf("after %v: %s", cure, said)
		}
	}
}
