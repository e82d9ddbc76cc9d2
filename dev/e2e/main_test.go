// Package e2e holds the end-to-end tests, which build the command and run it as a user does.
// docs/internals/testing.md explains how to run them and how to add one.
//
// Besides the commands of testscript, the scripts in testdata have these. The function that implements
// each describes its options.
//
//	exits CODE PROGRAM ARG...  runs a program and checks its exit code
//	silent                     checks that the previous command printed nothing on standard error but the note about S3FENCE_LOCAL
//	keep NAME                  saves the last word of the previous command's output in a variable
//	hint KIND                  runs the command line that the previous command printed as a hint
//	hints                      saves the previous command's hints, so that several can be run
//	advice KIND                checks that the previous command gave this advice
//	around put|rm URL ...      writes or deletes an object, bypassing s3fence
//	counter set|rm SCOPE ...   changes or deletes a counter, bypassing the issuer
//	unconverted ACTION SCOPE   stores what release 0.18.0 would for a named scope without prefixes
package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// scratch holds the builds of the command, and built is the one on the PATH.
var scratch, built string

// raceChildren reports whether the command is built with the race detector.
var raceChildren = os.Getenv("S3FENCE_RACE_CHILDREN") != ""

// prebuilt is the path of the command to test, if the tests were compiled for a system that has no Go.
var prebuilt = os.Getenv("S3FENCE_TEST_BINARY")

// processTimeout is how long a test waits for a process: longer than the wait for a dead owner.
const processTimeout = 4 * time.Minute

func TestMain(m *testing.M) {
	if os.Getenv(clientVariable) != "" {
		os.Exit(client(os.Args[1:]))
	}
	os.Exit(runTests(m))
}

func runTests(m *testing.M) int {
	_ = os.Setenv("CGO_ENABLED", "0") // for every program that a test builds
	for _, kv := range os.Environ() {
		// The caller's endpoints and credentials must not send a test to a real store.
		if name, _, _ := strings.Cut(kv, "="); strings.HasPrefix(name, "AWS_") {
			_ = os.Unsetenv(name)
		}
	}
	_ = os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	_ = os.Setenv("AWS_ENDPOINT_URL_SSO", "http://127.0.0.1:1")
	_ = os.Setenv("AWS_ENDPOINT_URL_SSO_OIDC", "http://127.0.0.1:1")
	var err error
	if scratch, err = os.MkdirTemp("", "s3fence-test-"); err == nil {
		defer os.RemoveAll(scratch)
		switch {
		case prebuilt != "":
			built, err = filepath.Abs(prebuilt)
		case raceChildren:
			built, err = build("race", "-race")
		default:
			built, err = build("plain")
		}
	}
	if err == nil {
		err = os.Setenv("PATH", filepath.Dir(built)+string(os.PathListSeparator)+os.Getenv("PATH"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return serverstest.Main(m)
}

// build builds the command in a new folder of scratch. The flags are those of the race detector.
// Without them it is static, like a release.
func build(folder string, flags ...string) (string, error) {
	name := filepath.Join(scratch, folder, "s3fence")
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	cmd := exec.Command("go", slices.Concat([]string{"build", "-o", name, "-ldflags", "-s -w -X main.release=v1.2.3"}, flags, []string{"../../cmd/s3fence"})...)
	if len(flags) > 0 {
		cmd.Env = append(os.Environ(), "CGO_ENABLED=1", "GOEXPERIMENT="+buildSetting("GOEXPERIMENT"))
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the command for the tests: %w\n%s", err, out)
	}
	return name, nil
}

// exe returns the command. It has no race detector even if the tests have one: the detector
// slows each start, and the scripts start it thousands of times. S3FENCE_RACE_CHILDREN=1, which
// ./test long sets, changes that.
func exe() string {
	watchSources()
	return built
}

// racedExe returns a command that has the race detector if the tests have it.
var racedExe = sync.OnceValues(func() (string, error) {
	if plain := exe(); buildSetting("-race") != "true" {
		return plain, nil
	}
	return build("raced", "-race", "-gcflags="+buildSetting("-gcflags")) // the same flags reuse the compiled packages
})

// buildSetting returns a flag or a variable with which the tests were built, or "".
func buildSetting(key string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == key {
				return s.Value
			}
		}
	}
	return ""
}

// watchSources makes a cached result depend on the command's source, which the tests don't
// import. go test notes the folders that are read while a test runs, with their files' times.
var watchSources = sync.OnceFunc(func() {
	_ = filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != "../.." && strings.HasPrefix(d.Name(), ".") {
			return fs.SkipDir
		}
		return nil
	})
})

// runIn runs the command to its end, under the race detector if the tests use it. Of the
// S3FENCE_ variables it sees only those in env. Its standard input is one byte.
func runIn(t *testing.T, env map[string]string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	name, err := racedExe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "S3FENCE_") })
	cmd.Env = append(cmd.Env, "HTTPS_PROXY=http://127.0.0.1:1") // a default endpoint must not lead to AWS; loopback uses no proxy
	cmd.Env = append(cmd.Env, "AWS_EC2_METADATA_DISABLED=true", "GORACE="+os.Getenv("GORACE")+" atexit_sleep_ms=0")
	for k, v := range env {
		cmd.Env = append(cmd.Env, k+"="+v)
	}
	var out, errs strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("x"), &out, &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Error(err)
	}
	t.Logf("%v: %s\n%.4000s%s", args, cmd.ProcessState, out.String(), &errs)
	if strings.Contains(errs.String(), "WARNING: DATA RACE") {
		t.Error("the command has a data race")
	}
	checkTwoHints(t.Errorf, args, errs.String())
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// minioApp is runIn for a server that needs no store test, at url: its own, or a proxy's.
func minioApp(t *testing.T, url string, server map[string]string) func(args ...string) (exitCode int, stdout, stderr string) {
	env := withTableOf(t, maps.Clone(server))
	maps.Copy(env, map[string]string{
		"AWS_ENDPOINT_URL_S3": url, "AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "S3FENCE_NO_PROOF": "1",
	})
	return func(args ...string) (int, string, string) {
		t.Helper()
		return runIn(t, env, args...)
	}
}

// parseURL splits s3://BUCKET/KEY.
func parseURL(url string) (bucket, key string, err error) {
	rest, ok := strings.CutPrefix(url, "s3://")
	if !ok {
		return "", "", fmt.Errorf("%q is not s3://BUCKET/KEY", url)
	}
	bucket, key, _ = strings.Cut(rest, "/")
	return bucket, key, nil
}

// readDocs returns the text of files, named from the top of the repository.
func readDocs(t *testing.T, names ...string) string {
	t.Helper()
	var all strings.Builder
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join("../..", name))
		if err != nil {
			t.Fatal(err)
		}
		all.Write(b)
	}
	return all.String()
}
