package e2e

import (
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Break asks, and displaces only the holder that it showed.
func TestLeaseBreakAsks(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s, dir := scripted(t, `for i in 1 2 3; do echo ready; read go; s3fence lease break; echo code $?; done`)
	env := []string{"S3FENCE_LOCAL=" + dir, "S3FENCE_SCOPE=s", "S3FENCE_ROOT=s3://demo"}
	hang := func() *running {
		job := begin(t, nil, env, "run", "--take-over", "--ttl", liveTTL, "--", "sh", "-c", "echo hangs; sleep 1000")
		job.line("hangs")
		return job
	}
	asks := func(token string) {
		s.waitFor("ready")
		s.enter("")
		s.waitFor("with token " + token)
		s.waitFor("[y/N]")
	}
	answer := func(text string, want int) {
		t.Helper()
		if s.enter(text); s.number("code") != want {
			t.Fatalf("after %q, want exit code %d", text, want)
		}
	}
	first := hang()
	asks("1")
	answer("n", 1)
	asks("1")
	second := hang()
	answer("y", 17)
	asks("2")
	answer("y", 0)
	first.end(10)
	second.end(10)
}
