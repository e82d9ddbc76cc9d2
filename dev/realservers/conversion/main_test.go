//go:build unix

// Package conversion converts named scopes that the real release 0.18.0 has written, with the command, and kills that
// after each of its steps. It needs MinIO, dynalite and the repository's history.
package conversion

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// oldRelease is the commit of 0.18.0, the last release whose named, shared scopes had no key items.
const oldRelease = "504142f0"

// buildDir is a temporary directory for the programs.
var buildDir string

func TestMain(m *testing.M) {
	var err error
	if buildDir, err = os.MkdirTemp("", "conversion"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	status := serverstest.Main(m)
	_ = os.RemoveAll(buildDir) // the tests have their result
	os.Exit(status)
}

// A release has the paths of the command and of testdata/writer, as built from one source.
type release struct{ command, writer string }

var (
	building     sync.Mutex
	old, current release
)

// buildReleases sets old and current.
func buildReleases(t *testing.T) {
	t.Helper()
	source := installed.Release(t, oldRelease)
	building.Lock()
	defer building.Unlock()
	if current.writer != "" {
		return
	}
	writer, err := filepath.Abs("testdata/writer/main.go")
	if err != nil {
		t.Fatal(err)
	}
	build := func(module, name, what string) string {
		program := filepath.Join(buildDir, name)
		cmd := exec.CommandContext(t.Context(), "go", "-C", module, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, what)
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", name, err, out)
		}
		return program
	}
	old = release{filepath.Join(source, "s3fence"), build(source, "old-writer", writer)}
	current = release{build("../../..", "s3fence", "./cmd/s3fence"), build("../../..", "writer", writer)}
}
