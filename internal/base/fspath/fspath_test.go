//go:build unix

package fspath

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPaths(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(top)
	if err := errors.Join(os.MkdirAll("releases/1", 0o700), os.Symlink("releases/1", "current")); err != nil {
		t.Fatal(err)
	}
	for _, tt := range [][3]string{
		{"current/a", "current/a", "releases/1/a"},
		{"current/..a/b..", "current/..a/b..", "releases/1/..a/b.."},
		{"current/../out/new", "releases/out/new", "releases/out/new"},
		{"current/../out/", "releases/out/", "releases/out"},
		{"current/..", "releases/", "releases"},
		{"current/../../current/../x", "releases/x", "releases/x"},
		{top + "/current/../x", top + "/releases/x", "releases/x"},
		{"missing/../x", "missing/../x", "x"},
	} {
		if resolved, real := Resolve(tt[0]), Real(tt[0]); resolved != tt[1] || real != filepath.Join(top, tt[2]) {
			t.Errorf("%s: Resolve gives %s, Real gives %s", tt[0], resolved, real)
		}
	}
	t.Chdir(filepath.Join(top, "current")) // sets PWD to the link, as a shell does
	if resolved, real := Resolve("../out"), Real("../out"); resolved != "../out" || real != filepath.Join(top, "releases/out") {
		t.Errorf("from the link: Resolve gives %s, Real gives %s", resolved, real)
	}
}
