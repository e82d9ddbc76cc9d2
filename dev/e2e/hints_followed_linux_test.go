package e2e

import (
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The hint for a new name creates a scope in which the refused command succeeds.
func TestHintToMakeAScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := anUploader(t).asAdmin()
	u.run(t, 0, "", "init")
	for kind, command := range map[string][]string{
		"it is shared":    upload("uploads", u.url+"in/k"),
		"it is exclusive": {"sync", "--scope", "site", "testdata/consumer", u.url + "site/"},
	} {
		code, out, said := runHint(t, "make-scope", u.run(t, 18, "it has no counter", command...), "", u.environ()...)
		if code != 0 || !strings.Contains(out, kind) {
			t.Fatalf("exit code %d, want 0 and %q: %s%s", code, kind, out, said)
		}
		u.run(t, 0, "", command...)
	}
}

// A client of serve is told which argument would let its request through.
func TestHintsToServeMore(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aUser(t).asAdmin().with("S3FENCE_SCOPE", "job")
	u = u.with("S3FENCE_ISSUER", u.url)
	u.run(t, 0, "", "init", "--exclusive", u.url+"out/")
	refusal := func(s *sidecar, args ...string) string {
		t.Helper()
		out, err := throughServe(t, s.url, s.credentials, args...)
		if err == nil {
			t.Fatalf("%q has succeeded", args)
		}
		return out
	}
	put := []string{"put", u.url + "out/b/k", "x"}
	configure := []string{"untag-bucket", u.url}

	s := newSidecar(t, u.environ(), u.url+"out/a/")
	followAdvice(t, "serve", refusal(s, put...))
	followAdvice(t, "allow-bucket-changes", refusal(s, configure...))
	s.stop(syscall.SIGTERM, 0)

	s = newSidecar(t, u.environ(), "--allow-bucket-changes", u.url+"out/a/", u.url+"out/b/")
	s.does("", put...)
	s.does("", configure...)
	s.stop(syscall.SIGTERM, 0)
}
