package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestDryRunCreatesNoStateFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := reproducibleBuild("out", "1"); err != nil {
		t.Fatal(err)
	}
	runLocal(t, 0, "init --workers --scope s s3://demo/in/", nil)
	runLocal(t, 0, "put -r --scope s out s3://demo/in", nil)
	for _, line := range []string{
		"put -r --dryrun --resume up.journal --scope s out s3://demo/in",
		"sync --dryrun --state up.db --scope s3://demo/site/ out s3://demo/site",
		"sync --dryrun --state up.db s3://demo/in copy",
	} {
		runLocal(t, 0, line, nil)
		if made, _ := filepath.Glob("up.*"); made != nil {
			t.Fatalf("s3fence %s has created %q", line, made)
		}
	}
	runLocal(t, 1, "sync --dryrun --state missing/up.db --scope s3://demo/site/ out s3://demo/site", nil) // as the real run would
}

func TestResumeReadsTokenOnce(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("left out: this system has no /dev/fd")
	}
	t.Chdir(t.TempDir())
	if err := reproducibleBuild("out", "1"); err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	runLocal(t, 0, "init --workers --scope s s3://demo/in/", nil)
	fmt.Fprint(w, runLocal(t, 0, "token issue -q --scope s", nil))
	w.Close()
	runLocal(t, 0, fmt.Sprintf("put -r --resume up.db --token @/dev/fd/%d out s3://demo/in", r.Fd()), nil)
}
