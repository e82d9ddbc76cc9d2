//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// A serve that could not resume its token after a restart takes none.
func TestServeNeedsAPlaceForItsToken(t *testing.T) {
	t.Parallel()
	u := aUser(t)
	env := u.environ()
	out := u.url + "out/"
	token := s3fenceSays(t, env, "token", "issue", "--scope", out)
	credentials := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(credentials+".tokens", nil, 0o600); err != nil { // so no directory can be created
		t.Fatal(err)
	}
	for _, tt := range []struct {
		flags []string
		exit  int
		says  string
	}{
		{[]string{out}, 2, "pass --credentials-file"},
		{[]string{"--lease", out}, 2, "pass --credentials-file"},
		{[]string{"--token", token, "--also", u.url + "logs/"}, 2, "pass --credentials-file"},
		{[]string{"--credentials-file", credentials, out}, 1, "a directory that serve can write to"},
	} {
		r := u.begin(t, slices.Concat([]string{"serve", "--listen", "127.0.0.1:0"}, tt.flags)...)
		if line, _ := r.out.ReadString('\n'); line != "" {
			t.Fatalf("%q: %s", tt.flags, line)
		}
		r.end(tt.exit)
		saysAll(t, r.stderr(), tt.says)
	}
	// The token is still the newest, and needs no file. The last row follows the hint.
	for _, flags := range [][]string{{"--token", token}, {"--token", token, "--credentials-file", credentials}, {"--credentials-file", credentials + "2", out}} {
		r, _ := serving(t, env, flags...)
		r.send(syscall.SIGTERM)
		r.end(0)
	}
}

func TestFixedPortNeedsAChoiceOfCredentials(t *testing.T) {
	t.Parallel()
	env := append(embedded(t), "AWS_EC2_METADATA_DISABLED=true")
	run := func(flags ...string) *running {
		return begin(t, nil, env, slices.Concat([]string{"run", "s3://demo/out/"}, flags, []string{"--", "sh", "-c", "echo $S3FENCE_ENDPOINT"})...)
	}
	r := run("--listen", "127.0.0.1:0")
	address := r.line("http://")
	r.end(0)

	r = run("--listen", address)
	if said := r.end(2); said != "" {
		t.Errorf("the job has run: %s", said)
	}
	saysAll(t, r.stderr(), "pass --only-s3, or --only-s3=false")
	for _, flag := range []string{"--only-s3", "--only-s3=false"} {
		run("--listen", address, flag).end(0)
	}
}
