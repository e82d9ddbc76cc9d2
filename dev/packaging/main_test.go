//go:build unix

// Package packaging tests the ways to install s3fence, outside the checkout. The wheel's test is
// in the folder python.
package packaging

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

var install = flag.Bool("packaging.install", false, "build and install the command in each way")

func slow(t *testing.T) {
	t.Helper()
	if !*install {
		t.Skip("it builds the command anew: ./test install")
	}
}

// tool returns the folder of a program that ./test install has installed.
func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := servers.Client(name)
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(path)
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A shell runs scripts in a folder.
type shell struct {
	dir string
	env []string
}

func newShell(dir string, env ...string) shell {
	own := slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return strings.HasPrefix(kv, "S3FENCE_") || strings.HasPrefix(kv, "AWS_") || strings.HasPrefix(kv, "GIT_")
	})
	return shell{dir, slices.Concat(own, []string{"AWS_EC2_METADATA_DISABLED=true", "GOPROXY=off", "GOWORK=off"}, env)}
}

func onPath(dir string) string { return "PATH=" + dir + ":" + os.Getenv("PATH") }

// run returns the standard output of a script that must succeed.
func (s shell) run(t *testing.T, script string) string {
	t.Helper()
	var stderr strings.Builder
	c := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	c.Dir, c.Env, c.Stderr = s.dir, s.env, &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// clone returns a repository with the checkout's last commit. The go command needs that on a branch, and
// the checkout of a tag has none.
func clone(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	newShell("../..", "TO="+dir).run(t, `git clone -q --no-tags . "$TO" && git -C "$TO" checkout -q -B main`)
	return dir
}

// runMainJob guards a job with the command in bin. The first night's owner wakes after the second.
func runMainJob(t *testing.T, bin, version string) {
	t.Helper()
	got := newShell(t.TempDir(), onPath(bin), "BIN="+bin, "S3FENCE_LOCAL=store").run(t, `
		"$BIN/s3fence" --version
		s3fence init -q --scope nightly --exclusive s3://bucket/reports/
		for day in monday tuesday; do
			s3fence run -q --scope nightly --guard-s3 -- sh -ec '
				echo "$S3FENCE_TOKEN" >$0.token
				echo $0 | s3fence put -q - s3://bucket/reports/result' $day
		done
		echo late | s3fence put --token @monday.token - s3://bucket/reports/result || echo "exit code $?"
		s3fence cat s3://bucket/reports/result`)
	if !strings.HasPrefix(got, "s3fence "+version) || !strings.HasSuffix(got, "\nexit code 10\ntuesday") {
		t.Errorf("the job printed:\n%s", got)
	}
}
