package main

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// runLocal runs a command on the embedded store in the working directory, and returns all that it says.
// It calls meanwhile, unless that is nil, when the command prints its first result.
func runLocal(t *testing.T, want int, line string, meanwhile func() error) string {
	t.Helper()
	var stdout, stderr strings.Builder
	var once sync.Once
	out := writeFunc(func(b []byte) (int, error) {
		var err error
		if meanwhile != nil {
			once.Do(func() { err = meanwhile() })
		}
		stdout.Write(b)
		return len(b), err
	})
	a := newApp(strings.NewReader(""), out, &stderr, func(name string) string { return map[string]string{"S3FENCE_LOCAL": "store"}[name] })
	if code := a.main(t.Context(), strings.Fields(line)); code != want {
		t.Fatalf("s3fence %s: exit code %d, want %d\n%s%s", line, code, want, &stdout, &stderr)
	}
	return stdout.String() + stderr.String()
}

// reproducibleBuild writes the files a, b and sub/c, with a fixed time.
func reproducibleBuild(dir, text string) error {
	err := os.MkdirAll(filepath.Join(dir, "sub"), 0o700)
	for _, name := range []string{"a", "b", "sub/c"} {
		path := filepath.Join(dir, name)
		err = errors.Join(err, os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, time.Unix(1e9, 0), time.Unix(1e9, 0)))
	}
	return err
}

// twoBuilds enters a directory with the builds v1 and v2, and the link current to v1.
func twoBuilds(t *testing.T) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("left out: this system can't replace a directory that is being read")
	}
	t.Chdir(t.TempDir())
	if err := errors.Join(reproducibleBuild("v1", "1"), reproducibleBuild("v2", "2"), os.Symlink("v1", "current")); err != nil {
		t.Fatal(err)
	}
}

func switchBuild() error { return errors.Join(os.Remove("current"), os.Symlink("v2", "current")) }

func TestPublishOfReplacedDirectory(t *testing.T) {
	for name, change := range map[string]func() error{
		"link changed": switchBuild,
		"rebuilt":      func() error { return errors.Join(os.RemoveAll("v1"), reproducibleBuild("v1", "2")) },
	} {
		t.Run(name, func(t *testing.T) {
			twoBuilds(t)
			said := runLocal(t, 1, "publish --concurrency 1 --scope s current s3://demo/ds", change)
			if !strings.Contains(said, "nothing was committed") || !strings.Contains(said, "current was moved, replaced or unmounted") || strings.Contains(said, "--write-id") {
				t.Error(said)
			}
			runLocal(t, 1, "publish resolve s3://demo/ds", nil)
			if said := runLocal(t, 0, "publish -q --scope s current s3://demo/ds", nil); strings.Contains(said, "changed") {
				t.Error(said)
			}
		})
	}
}

func TestPublishOfChangedFile(t *testing.T) {
	for name, change := range map[string]func() error{
		"rewritten": func() error { return os.WriteFile("v1/sub/c", []byte("2"), 0o600) },
		"replaced":  func() error { return errors.Join(os.Rename("v1/sub", "old"), os.Rename("v2/sub", "v1/sub")) },
	} {
		t.Run(name, func(t *testing.T) {
			twoBuilds(t)
			said := runLocal(t, 1, "publish --concurrency 1 --scope s current s3://demo/ds", change)
			if !strings.Contains(said, "nothing was committed") || !strings.Contains(said, "at current/sub/c") {
				t.Error(said)
			}
			runLocal(t, 1, "publish resolve s3://demo/ds", nil)
		})
	}
}

func TestPutOfReplacedDirectory(t *testing.T) {
	const put = "put -r --concurrency 1 --scope s current s3://demo/in"
	twoBuilds(t)
	if said := runLocal(t, 1, put, switchBuild); !strings.Contains(said, "current changed while it was read") {
		t.Error(said)
	}
	runLocal(t, 1, "stat s3://demo/in/b", nil)
	said := runLocal(t, 1, put, func() error { return os.Rename("v2", "moved") })
	if !strings.Contains(said, "the upload may be incomplete") {
		t.Error(said)
	}
}
