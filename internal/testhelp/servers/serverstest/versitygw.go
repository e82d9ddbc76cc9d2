package serverstest

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// Versitygw starts the versitygw that S3FENCE_VERSITYGW names, with the given backend and its
// arguments, or skips the test. It takes minutes to build, so ./test does not include it.
func Versitygw(t testing.TB, backend ...string) *servers.Server {
	t.Helper()
	path := os.Getenv("S3FENCE_VERSITYGW")
	if path == "" {
		t.Skip("left out: needs S3FENCE_VERSITYGW=path; go install github.com/versity/versitygw/cmd/versitygw@v1.8.0 builds it")
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	_ = l.Close()
	s := &servers.Server{URL: "http://" + addr, AccessKey: "user", SecretKey: "password", Region: "us-east-1"}
	cmd := exec.CommandContext(t.Context(), path,
		append([]string{"--quiet", "--keep-alive", "--access", s.AccessKey, "--secret", s.SecretKey, "--port", addr}, backend...)...)
	cmd.Env = []string{} // it would read the user's AWS settings
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it
	Until(t, "versitygw listens", func() bool {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		return err == nil && c.Close() == nil
	})
	return s
}
