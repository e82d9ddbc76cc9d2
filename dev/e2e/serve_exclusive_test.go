//go:build unix

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Owners follow each other with no wait, and need no URL.
func TestServeExclusive(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	onEachIssuer(t, "serve-exclusive", func(t *testing.T, env []string, bucket string) {
		s3fenceSays(t, env, "init", "--scope", "s", "--root", bucket+"/meta", "--exclusive", bucket+"/out/")
		var first *sidecar
		for night, args := range [][]string{nil, {"--lease"}, {bucket}, {"--lease", bucket + "/out"}} {
			s := newSidecar(t, env, append(args, "--no-wait", "--scope", "s")...)
			s.does("out/_SUCCESS 0\n", "put", bucket+"/out/part", "rows", "rm", bucket+"/out/part", "put", bucket+"/out/_SUCCESS", "", "ls", bucket+"/out/")
			s.refuses("it owns only "+bucket+"/out/; correct the key", "put", bucket+"/outside", "x")
			if s.stop(syscall.SIGTERM, 0); strings.Contains(s.logged(), "exclusive scope has") {
				t.Errorf("night %d: %s", night, s.logged())
			}
			if night == 0 {
				first = s
				s.restart()
				s.does("", "put", bucket+"/out/_SUCCESS", "")
				s.stop(syscall.SIGTERM, 0)
			}
		}
		first.restart()
		first.refuses("belongs to token 1 of scope s", "rm", bucket+"/out/_SUCCESS")
		first.stop(syscall.SIGTERM, 10)
		if out := s3fenceSays(t, env, "ls", "--all", bucket+"/out/"); strings.Contains(out, "part") || !strings.Contains(out, "_SUCCESS") {
			t.Errorf("%s", out)
		}
	})
}

// URLs narrow what an exclusive scope's gateway writes, and never widen it.
func TestServeExclusivePlaces(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := embedded(t)
	s3fenceSays(t, env, "init", "--scope", "s", "--root", "s3://demo/meta", "--exclusive", "s3://demo/a/", "--exclusive", "s3://second/b/")
	r := begin(t, nil, env, "serve", "--scope", "s", "--credentials-file", filepath.Join(t.TempDir(), "keys"), "--listen", "127.0.0.1:0", "s3://demo/c/")
	r.end(14)

	s := newSidecar(t, env, "--scope", "s")
	s.does("", "put", "s3://demo/a/k", "1", "put", "s3://second/b/k", "2")
	s.stop(syscall.SIGTERM, 0)
	if out := s3fenceSays(t, env, "stat", "--json", "s3://second/b/k"); !strings.Contains(out, `"token":1,`) {
		t.Errorf("a wrong URL took a number: %s", out)
	}

	s = newSidecar(t, env, "--no-wait", "--scope", "s", "s3://demo/a/x/", "s3://second/c/", "--also", "s3://demo/d/")
	s.does("2\n", "put", "s3://demo/a/x/k", "1", "put", "s3://demo/d/k", "1", "get", "s3://second/b/k")
	s.refuses("pass that URL to s3fence serve", "put", "s3://demo/a/k", "x")
	s.refuses("AccessDenied", "put", "s3://second/c/k", "x")
	s.stop(syscall.SIGTERM, 0)
	s3fenceSays(t, env, "claim", "--show", "--scope", "s3://demo/d/") // not under the other's home
}

// Gateways join an owner with its token alone, and are fenced out with it.
func TestServeJoins(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := jobEnv(t)
	driver := begin(t, nil, env, "run", "--scope", "s", "--root", "s3://demo", "--", "sh", "-c", "echo token $S3FENCE_TOKEN; read end")
	tok := driver.line("token")
	one, two := newSidecar(t, env, "--token", tok, "s3://demo"), newSidecar(t, env, "--token", tok, "s3://demo")
	one.does("", "put", "s3://demo/k", "1", "put", "s3://demo/k", "2")
	two.does("retried\n", "put", "s3://demo/k", "retried", "get", "s3://demo/k", "rm", "s3://demo/k")
	one.stop(syscall.SIGTERM, 0)
	two.stop(syscall.SIGTERM, 0)
	two.restart()
	fmt.Fprintln(driver.in)
	driver.end(0)

	s3fenceSays(t, env, "run", "--scope", "s", "--root", "s3://demo", "--no-wait", "true")
	two.refuses("PreconditionFailed", "put", "s3://demo/late", "x")
	if status, _ := admin(t, two.url+"/-/ready"); status != http.StatusServiceUnavailable {
		t.Errorf("ready: %d", status)
	}
	two.stop(syscall.SIGTERM, 0)
	r := begin(t, nil, env, append([]string{"serve", "--listen", "127.0.0.1:0"}, two.args...)...)
	if r.end(10); strings.Contains(r.logged(), "fresh token") {
		t.Error(r.logged())
	}
}

// After an owner died while it was writing, the next one answers no S3 request.
func TestServeWaits(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := append(embedded(t), "S3FENCE_SCOPE=s")
	s3fenceSays(t, env, "init", "--exclusive", "s3://demo/")
	old := newSidecar(t, env)
	old.does("", "put", "s3://demo/k", "old")
	old.stop(syscall.SIGKILL, -1)
	who := fmt.Sprintf("pid %d", old.Process.Pid)

	socket := shortSocket(t)
	start := func(flags ...string) *running {
		return begin(t, nil, env, append(flags, "serve", "--lease", "--listen", "unix:"+socket, "--credentials-file", old.credentials+"2")...)
	}
	for exit, flag := range map[int]string{17: "--no-wait=true", 130: "--timeout=1s"} {
		r := start(flag)
		if out := r.end(exit); out != "" || exit == 17 && !strings.Contains(r.logged(), who) {
			t.Errorf("%s: %q\n%s", flag, out, r.logged())
		}
	}
	next := start()
	serverstest.Until(t, "it says for whom it waits", func() bool { return strings.Contains(next.logged(), who) })
	held := make(chan int)
	go func() { held <- statusAt(t, socket, "/demo") }()
	if healthy, ready := statusAt(t, socket, "/-/healthy"), statusAt(t, socket, "/-/ready"); healthy != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("healthy: %d, ready: %d", healthy, ready)
	}
	(&sidecar{running: next}).stop(syscall.SIGTERM, 130)
	if status := <-held; status != 0 {
		t.Errorf("an S3 request got %d", status)
	}
	if out := s3fenceSays(t, env, "lease", "show"); !strings.Contains(out, "is free") {
		t.Errorf("%s", out)
	}
}

// shortSocket returns a path for a Unix socket, whose length is limited.
func shortSocket(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "") //nolint:usetesting // a test's own folder has a long name
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

// statusAt returns the status of a GET on a Unix socket, or 0 if there is no answer.
func statusAt(t *testing.T, socket, path string) int {
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return 0
	}
	resp, err := c.Do(r)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}
