package state

import (
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// firstFile opens a copy of a file that put -r --resume of the first release has written.
func firstFile(t *testing.T, name string) *File {
	t.Helper()
	packed, err := os.Open("testdata/first-" + name + ".db.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	r, err := gzip.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	path := filepath.Join(t.TempDir(), "up.db")
	if err := errors.Join(err, os.WriteFile(path, b, 0o600)); err != nil {
		t.Fatal(err)
	}
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func TestFirstFormatResumes(t *testing.T) {
	run := Run{Op: "put -r", Source: "/tmp/nightly/out", Target: "s3://demo/out/", Options: map[string]string{
		"--include and --exclude": "--exclude *.tmp --include a.tmp", "--metadata": `{"k":"v"}`, "--tags": `{"t":"1"}`, "--cache-control": "no-cache",
	}}
	if _, err := firstFile(t, "finished").Resume(run); !errors.Is(err, ErrNoRun) {
		t.Errorf("a finished run: %v", err)
	}
	f := firstFile(t, "unfinished")
	if _, err := f.Resume(Run{Op: run.Op, Source: run.Source, Target: run.Target}); !errors.As(err, new(*OtherRunError)) {
		t.Errorf("with other options: %v", err)
	}
	j, err := f.Resume(run)
	if err != nil {
		t.Fatal(err)
	}
	step, err := j.Plan("out/a", 2, time.Unix(1700000000, 0))
	if err != nil || step.Outcome != engine.Replaced || j.Token().Number() != 2 {
		t.Errorf("step %+v, token %d, %v", step, j.Token().Number(), err)
	}
	if err := j.Finish(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Resume(run); !errors.Is(err, ErrNoRun) {
		t.Errorf("after it was finished: %v", err)
	}
}

func TestResumeWithFirstOption(t *testing.T) {
	f := firstFile(t, "finished")
	tok, err := engine.NewToken(engine.IssuerID{1}, "s", 1)
	if err != nil {
		t.Fatal(err)
	}
	j, err := f.Begin(Run{Op: "put -r"}, tok)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Resume(Run{Op: "put -r", Options: map[string]string{"--tags": "x"}}); !errors.As(err, new(*OtherRunError)) {
		t.Errorf("a run that had no options: %v", err)
	}
}
