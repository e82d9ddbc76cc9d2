//go:build unix

package e2e

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// serving starts s3fence serve on a free port, and returns it and its URL.
func serving(t *testing.T, env []string, args ...string) (*running, string) {
	t.Helper()
	r := begin(t, nil, env, append([]string{"serve", "--listen", "127.0.0.1:0"}, args...)...)
	line, err := r.out.ReadString('\n')
	f := strings.Fields(line)
	if err != nil || len(f) < 2 || f[0] != "serving" {
		t.Fatalf("%q, %v\n%s", line, err, r.logged())
	}
	return r, f[1]
}

func (r *running) logged() string {
	b, err := os.ReadFile(r.log)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(b)
}

// ends waits for the process, and returns the exit code and the rest of standard output.
func (r *running) endsWith() (int, string) {
	r.t.Helper()
	rest, _ := io.ReadAll(r.out)
	_ = r.Wait()
	return r.ProcessState.ExitCode(), string(rest)
}

// throughServe runs an S3 client against url with the credentials of a file.
func throughServe(t *testing.T, url, credentials string, args ...string) (string, error) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = environment(t, clientVariable+"=1", "AWS_ENDPOINT_URL_S3="+url, "AWS_SHARED_CREDENTIALS_FILE="+credentials,
		"AWS_CONFIG_FILE=/dev/null", "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func admin(t *testing.T, url string) (int, string) {
	t.Helper()
	return adminAs(t, url, "")
}

func adminAs(t *testing.T, url, host string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// TestServe covers writes through serve, metrics, shutdown and restart.
func TestServe(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	env := []string{"S3FENCE_LOCAL=" + filepath.Join(dir, "store")}
	s3fenceSays(t, env, "init", "--scope", "s", "--exclusive", "s3://demo/mine/")
	s3fenceSays(t, env, "init", "--scope", "other", "--exclusive", "s3://demo/other/")
	credentials := filepath.Join(dir, "credentials")
	r, url := serving(t, env, "--scope", "s", "--credentials-file", credentials, "s3://demo/mine", "--also", "other=s3://demo/other")
	if fi, err := os.Stat(credentials); err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", fi, err)
	}
	if out, err := throughServe(t, url, credentials, "put", "s3://demo/mine/k", "one", "put", "s3://demo/other/k", "two", "get", "s3://demo/mine/k"); err != nil || !strings.Contains(out, "one\n") {
		t.Errorf("%s, %v", out, err)
	}
	if out, err := throughServe(t, url, credentials, "put", "s3://demo/elsewhere", "x"); err == nil || !strings.Contains(out, "AccessDenied") {
		t.Errorf("%s, %v", out, err)
	}
	for path, want := range map[string]string{
		"/-/healthy": "healthy\n", "/-/ready": "ready\n",
		"/-/metrics": `s3fence_requests_total{code="",operation="PutObject",status="200"} 2`,
	} {
		if status, text := admin(t, url+path); status != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("%s: %d %s", path, status, text)
		}
		if status, text := adminAs(t, url+path, "rebound.example"); status != http.StatusForbidden {
			t.Errorf("%s of another host: %d %s", path, status, text)
		}
	}
	// A newer owner takes over, and writes through this serve are refused.
	r2, url2 := serving(t, env, "--scope", "s", "--credentials-file", credentials+"2", "s3://demo/mine")
	if out, err := throughServe(t, url2, credentials+"2", "put", "s3://demo/mine/k", "newer"); err != nil {
		t.Errorf("%s, %v", out, err)
	}
	if out, err := throughServe(t, url, credentials, "put", "s3://demo/mine/k", "late"); err == nil || !strings.Contains(out, "PreconditionFailed: stale token") {
		t.Errorf("%s, %v", out, err)
	}
	// It relies on its last reading of the scope fence for a second.
	serverstest.Until(t, "serve is not ready", func() bool {
		_, _ = throughServe(t, url, credentials, "put", "s3://demo/mine/late", "late")
		status, _ := admin(t, url+"/-/ready")
		return status == http.StatusServiceUnavailable
	})

	for _, s := range []*running{r, r2} {
		if err := s.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if code, rest := s.endsWith(); code != 0 || !strings.HasPrefix(rest, "served ") {
			t.Errorf("exit %d: %s\n%s", code, rest, s.logged())
		}
	}
	if log := r.logged(); !strings.Contains(log, "operation=PutObject bucket=demo key=mine/k status=200") || strings.Contains(log, "Signature") {
		t.Errorf("%s", log)
	}
}

// TestServeAgain: a serve that restarts with the same token continues the sequence.
func TestServeAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	env := []string{"S3FENCE_LOCAL=" + filepath.Join(dir, "store")}
	s3fenceSays(t, env, "init", "--scope", "s", "--exclusive", "s3://demo/")
	tok, err := exec.Command(exe(), "token", "issue", "--local", filepath.Join(dir, "store"), "--scope", "s").Output()
	if err != nil {
		t.Fatal(err)
	}
	credentials := filepath.Join(dir, "credentials")
	for _, text := range []string{"first", "second"} {
		r, url := serving(t, append(env, "S3FENCE_TOKEN="+strings.TrimSpace(string(tok))), "--sequence-file", filepath.Join(dir, "sequence"), "--credentials-file", credentials, "s3://demo")
		if out, err := throughServe(t, url, credentials, "put", "s3://demo/k", text, "get", "s3://demo/k"); err != nil || out != text+"\n" {
			t.Errorf("%s, %v", out, err)
		}
		if err := r.Process.Kill(); err != nil { // no graceful shutdown
			t.Fatal(err)
		}
		r.endsWith()
	}
}

// TestServeLeaseLost: a serve that was stopped for longer than its lease ends, and lets no
// program write.
func TestServeLeaseLost(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	env := []string{"S3FENCE_LOCAL=" + filepath.Join(dir, "store")}
	s3fenceSays(t, env, "init", "--scope", "s", "--exclusive", "s3://demo/")
	credentials := filepath.Join(dir, "credentials")
	old, url := serving(t, env, "--scope", "s", "--lease", "--ttl", liveTTL, "--credentials-file", credentials, "s3://demo")
	if out, err := throughServe(t, url, credentials, "put", "s3://demo/k", "old"); err != nil {
		t.Fatalf("%s, %v", out, err)
	}
	if err := old.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	newer, url2 := serving(t, env, "--scope", "s", "--lease", "--wait", "1m", "--credentials-file", credentials+"2", "s3://demo")
	if out, err := throughServe(t, url2, credentials+"2", "put", "s3://demo/k", "newer"); err != nil {
		t.Errorf("%s, %v", out, err)
	}
	if err := old.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if out, err := throughServe(t, url, credentials, "put", "s3://demo/k", "late"); err == nil {
		t.Errorf("a late write: %s", out)
	}
	if code, _ := old.endsWith(); code != 10 {
		t.Errorf("exit %d\n%s", code, old.logged())
	}
	if out, err := throughServe(t, url2, credentials+"2", "get", "s3://demo/k"); err != nil || out != "newer\n" {
		t.Errorf("%s, %v", out, err)
	}
	if err := newer.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code, _ := newer.endsWith(); code != 0 {
		t.Errorf("exit %d\n%s", code, newer.logged())
	}
}
