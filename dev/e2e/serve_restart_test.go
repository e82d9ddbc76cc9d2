//go:build unix

package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A sidecar is a serve with a credentials file of its own, which a supervisor restarts.
type sidecar struct {
	*running
	env, args        []string
	url, credentials string
}

func newSidecar(t *testing.T, env []string, args ...string) *sidecar {
	t.Helper()
	s := &sidecar{env: env, credentials: filepath.Join(t.TempDir(), "credentials")}
	s.args = slices.Concat([]string{"--credentials-file", s.credentials}, args)
	s.running, s.url = serving(t, s.env, s.args...)
	return s
}

// stop sends a signal and checks the exit code.
func (s *sidecar) stop(signal syscall.Signal, want int) {
	s.t.Helper()
	if err := s.Process.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
	s.end(want)
}

func (s *sidecar) restart() {
	s.t.Helper()
	s.running, s.url = serving(s.t, s.env, s.args...)
}

// does runs a client, which must succeed and print want.
func (s *sidecar) does(want string, args ...string) {
	s.t.Helper()
	if out, err := throughServe(s.t, s.url, s.credentials, args...); err != nil || out != want {
		s.t.Fatalf("%q: %q, %v, want %q\n%s", args, out, err, want, s.logged())
	}
}

// refuses runs a client, which must fail with a message that contains why.
func (s *sidecar) refuses(why string, args ...string) {
	s.t.Helper()
	if out, err := throughServe(s.t, s.url, s.credentials, args...); err == nil || !strings.Contains(out, why) {
		s.t.Fatalf("%q: %q, %v, want %q\n%s", args, out, err, why, s.logged())
	}
}

// s3fenceSays runs s3fence and returns its output.
func s3fenceSays(t *testing.T, env []string, args ...string) string {
	t.Helper()
	out := begin(t, nil, env, args...).end(0)
	if t.Failed() {
		t.FailNow()
	}
	return strings.TrimSpace(out)
}

func embedded(t *testing.T) []string {
	t.Helper()
	return []string{"S3FENCE_LOCAL=" + filepath.Join(t.TempDir(), "store")}
}

// onEachIssuer runs a test with the environment of each issuer, and a bucket that is ready to
// be written.
func onEachIssuer(t *testing.T, name string, test func(t *testing.T, env []string, bucket string)) {
	t.Helper()
	for _, kind := range []string{"embedded", "dynamodb", "s3"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			bucket := name + "-" + kind
			if kind == "embedded" {
				test(t, embedded(t), "s3://"+bucket)
				return
			}
			m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
			makeBuckets(t, m, bucket)
			env := []string{"S3FENCE_NO_PROOF=1", "S3FENCE_ISSUER=" + kind + "://" + bucket, "AWS_EC2_METADATA_DISABLED=true"}
			for k, v := range serverEnv(m, d) {
				env = append(env, k+"="+v)
			}
			test(t, env, "s3://"+bucket)
		})
	}
}

// A restarted serve resumes its token. Once a newer owner has claimed the scope, no restart
// lets the old programs write.
func TestServeRestarts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	onEachIssuer(t, "restarts", func(t *testing.T, env []string, bucket string) {
		for scope, tt := range map[string]struct {
			flags     []string
			fencedOut int
		}{"plain": {nil, 10}, "leased": {[]string{"--lease", "--ttl", "1h"}, 10}} {
			s3fenceSays(t, env, "init", "--scope", scope, "--exclusive", bucket+"/"+scope+"/")
			args := append(tt.flags, "--scope", scope)
			key := bucket + "/" + scope + "/k"
			old := newSidecar(t, env, args...)
			old.does("", "put", key, "first")
			second := begin(t, nil, env, append([]string{"serve", "--listen", "127.0.0.1:0"}, old.args...)...)
			if second.end(17); !strings.Contains(second.logged(), "another serve of scope "+scope+" is using") {
				t.Errorf("a second serve with the same file: %s", second.logged())
			}
			old.stop(syscall.SIGTERM, 0)
			old.restart()
			old.does("after an exit\n", "put", key, "after an exit", "get", key)
			old.stop(syscall.SIGTERM, 0)
			if out := s3fenceSays(t, env, "stat", "--json", key); !strings.Contains(out, `"token":1,`) {
				t.Errorf("%s: a restart took a token: %s", scope, out)
			}

			newer := newSidecar(t, env, args...)
			newer.does("", "put", key, "newer")
			newer.stop(syscall.SIGTERM, 0)
			for range 2 {
				old.restart()
				old.refuses("belongs to token 1 of scope "+scope, "put", key, "late")
				old.refuses("PreconditionFailed", "put", key+"-new", "late")
				old.refuses("PreconditionFailed", "rm", key)
				if status, _ := admin(t, old.url+"/-/ready"); status != http.StatusServiceUnavailable {
					t.Errorf("%s: ready: %d", scope, status)
				}
				old.stop(syscall.SIGTERM, tt.fencedOut)
			}
			if out := s3fenceSays(t, env, "cat", key); out != "newer" {
				t.Errorf("%s: %q", scope, out)
			}

			hasHint(t, `to start over`, old.logged())
			if err := os.RemoveAll(submatch(t, `hint: .* remove the directory (.*)`, old.logged())); err != nil {
				t.Fatal(err)
			}
			old.restart()
			old.does("anew\n", "put", key, "anew", "get", key)

			// The crash comes last, because a newer owner would have to wait for its permit to expire.
			old.stop(syscall.SIGKILL, -1)
			old.restart()
			old.does("", "put", key, "after a crash")
			old.stop(syscall.SIGTERM, 0)
			if out := s3fenceSays(t, env, "stat", "--json", key); !strings.Contains(out, `"token":3,`) {
				t.Errorf("%s: the restart after a crash took a token: %s", scope, out)
			}
		}
	})
}

// An owner that took the lease has fenced out a serve.
func TestServeRestartsAfterLease(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := jobEnv(t)
	s := newSidecar(t, env, "--scope", "s", "--lease", "s3://demo")
	s.stop(syscall.SIGTERM, 0)
	s3fenceSays(t, env, "run", "--guard-s3=false", "--scope", "s", "true")
	s.restart()
	s.refuses("lease lost: a newer owner has claimed the scope with 2", "put", "s3://demo/k", "late")
	s.stop(syscall.SIGTERM, 10)
}

// Credentials get no other token from a flag, a damaged file or another store. New credentials
// get a fresh one.
func TestServeBinding(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := jobEnv(t, "second")
	s := newSidecar(t, env, "--scope", "s", "--also", "second=s3://second/t/", "s3://demo")
	s.stop(syscall.SIGTERM, 0)
	fails := func(env []string, code int, why string, args ...string) {
		t.Helper()
		r := begin(t, nil, env, append([]string{"serve", "--listen", "127.0.0.1:0"}, args...)...)
		if r.end(code); !strings.Contains(r.logged(), why) {
			t.Errorf("want %q in %s", why, r.logged())
		}
		hasHint(t, `to start over`, r.logged())
	}
	fails(jobEnv(t, "second"), 2, "was not claimed with it", s.args...)

	s3fenceSays(t, env, "claim", "--scope", "second")
	s.restart()
	s.refuses("belongs to token 1 of scope second", "put", "s3://second/t/k", "late")
	s.stop(syscall.SIGTERM, 10)

	if err := os.Remove(s.credentials); err != nil {
		t.Fatal(err)
	}
	s.restart()
	s.does("", "put", "s3://second/t/k", "anew")
	s.stop(syscall.SIGTERM, 0)

	tok := s3fenceSays(t, env, "token", "issue", "--scope", "s")
	fails(env, 2, "must not write with token", "--token", tok, "--sequence-file", s.credentials+".seq", "--credentials-file", s.credentials, "s3://demo")
	if err := os.Truncate(filepath.Join(s.credentials+".tokens", fmt.Sprintf("%.8x", sha256.Sum256([]byte("s")))), 9); err != nil {
		t.Fatal(err)
	}
	fails(env, 1, "is damaged", s.args...)
}

// Owners of several buckets fence each other out, whatever their order and with or without --lease.
func TestServeSeveralBuckets(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, tt := range [][2]string{
		{"s3://one s3://two", "s3://two"},
		{"s3://one s3://two", "--lease s3://one s3://two"},
		{"s3://two", "--lease s3://one s3://two"},
	} {
		env := append(embedded(t), "S3FENCE_SCOPE=s")
		s3fenceSays(t, env, "init", "--exclusive", "s3://one/", "--exclusive", "s3://two/")
		old := newSidecar(t, env, strings.Fields(tt[0])...)
		newer := newSidecar(t, env, strings.Fields(tt[1])...)
		old.refuses("PreconditionFailed", "put", "s3://two/k", "late")
		newer.does("", "put", "s3://two/k", "newer")
		old.stop(syscall.SIGTERM, 0)
		newer.stop(syscall.SIGTERM, 0)
	}
}

// Inside a run, serve writes with the run's token.
func TestServeInsideRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, flags := range []string{"", "--scope s", "--scope s --lease"} {
		args := fmt.Sprintf("run --scope s --root s3://demo -- s3fence serve --listen 127.0.0.1:0 --credentials-file %s %s s3://demo", filepath.Join(t.TempDir(), "keys"), flags)
		r := begin(t, nil, jobEnv(t), strings.Fields(args)...)
		if line := r.line("serving"); !strings.Contains(line, "with token 1 ") {
			t.Errorf("%s: %s", flags, line)
		}
		if err := r.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		r.endsWith()
	}
}

func TestServeReadBucket(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := jobEnv(t, "input", "output")
	input := newSidecar(t, env, "--scope", "input", "s3://input")
	input.does("", "put", "s3://input/k", "data")
	input.refuses("--read-bucket", "get", "s3://elsewhere/k")
	input.stop(syscall.SIGTERM, 0)
	s := newSidecar(t, env, "--scope", "output", "--read-bucket", "s3://input", "--read-bucket", "s3://output/", "s3://output")
	s.does("data\nk 4\n", "get", "s3://input/k", "ls", "s3://input", "put", "s3://output/k", "result")
	s.refuses("AccessDenied", "put", "s3://input/k", "x")
	s.refuses("AccessDenied", "rm", "s3://input/k")
	s.stop(syscall.SIGTERM, 0)
}
