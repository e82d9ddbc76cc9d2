package main

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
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

// The file of --state is only a cache, so a sync that can't update it warns and succeeds.
func TestSyncWarnsOfAStateFileThatItCannotUpdate(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := reproducibleBuild("out", "1"); err != nil {
		t.Fatal(err)
	}
	const up, down = "sync --state s.db --scope s3://demo/site/ out s3://demo/site", "sync --state s.db s3://demo/site copy"
	const warning = "the state file was not updated, so the next run reads the files again"
	if said := runLocal(t, 0, up, nil); strings.Contains(said, warning) {
		t.Fatal(said)
	}
	db, err := sql.Open("sqlite", "s.db")
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), "CREATE TRIGGER broken BEFORE INSERT ON mirror BEGIN SELECT RAISE(FAIL, 'bad sector'); END")
	if err := errors.Join(err, db.Close(), reproducibleBuild("out", "22")); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{up, down} {
		if said := runLocal(t, 0, line, nil); strings.Count(said, warning) != 1 || strings.Count(said, "bad sector") != 1 || !strings.Contains(said, "s.db") {
			t.Errorf("s3fence %s said:\n%s", line, said)
		}
	}
	if got, err := os.ReadFile("copy/sub/c"); string(got) != "22" {
		t.Errorf("the copy has %q: %v", got, err)
	}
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
