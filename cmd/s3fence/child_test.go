package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// exe is the command, built once for all tests that run it as a process. It is built
// without the race detector even if the tests use it: with the detector it takes a second
// to start, and the scripts start it thousands of times. S3FENCE_RACE_CHILDREN=1, which
// ./test long sets, enables the detector for the command too.
var exe string

func TestMain(m *testing.M) {
	if os.Getenv(clientVariable) != "" {
		os.Exit(client(os.Args[1:]))
	}
	if os.Getenv(residentVariable) != "" {
		if err := reside(); err != nil {
			log.Fatal(err)
		}
		return
	}
	os.Exit(runTests(m))
}

func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "s3fence-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	exe = filepath.Join(dir, "s3fence")
	if runtime.GOOS == "windows" {
		exe += ".exe"
	}
	build := exec.Command("go", "build", "-o", exe, "-ldflags", "-s -w -X main.release=v1.2.3")
	if os.Getenv("S3FENCE_RACE_CHILDREN") != "" {
		build.Args = append(build.Args, "-race")
	} else {
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // stripped and static, like a release
	}
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build the command for the tests: %v\n%s", err, out)
		return 1
	}
	if err := os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return serverstest.Main(m)
}
