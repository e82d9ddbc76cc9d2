// Package installed finds the programs that only ./test all requires. Each function puts its test into the
// second tier, where a missing program is a failure that names its cure.
package installed

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// require also skips a test that may not start servers, since the programs are installed with those.
func require(t testing.TB) {
	t.Helper()
	tier.Second(t)
	serverstest.Require(t, "minio")
}

// Client returns the path of one of [servers.ClientNames].
func Client(t testing.TB, name string) string {
	t.Helper()
	require(t)
	path, err := servers.Client(name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Boto3 returns the path of a Python that has boto3.
func Boto3(t testing.TB) string {
	t.Helper()
	require(t)
	python, err := servers.Python(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return python
}

// OnPath returns the path of a program that comes with the system.
func OnPath(t testing.TB, name string) string {
	t.Helper()
	tier.Second(t)
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: install %s with your system's package manager", err, name)
	}
	return path
}

// Release returns the folder with the source and the command of the last release, or of the given commit.
func Release(t testing.TB, commit ...string) string {
	t.Helper()
	require(t)
	script := filepath.Join(filepath.Dir(output(t, "go", "env", "GOMOD")), ".ci", "release")
	if _, err := os.Stat(script); err != nil { // so that a cached result depends on the script
		t.Fatal(err)
	}
	return output(t, script, commit...)
}

func output(t testing.TB, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
