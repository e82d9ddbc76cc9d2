package main

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

// example runs the example on a fake clock, where no machine is too slow for its short lease.
func example(t *testing.T, dir string) (stdout, stderr string) {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	before := os.Stdout
	os.Stdout = out
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		defer func() { os.Stdout = before }()
		err = run(t.Context(), dir, slog.New(slog.NewTextHandler(&log, nil)))
	})
	said, readErr := os.ReadFile(out.Name())
	if err != nil || readErr != nil {
		t.Fatalf("%v, %v\n%s%s", err, readErr, said, &log)
	}
	return string(said), log.String()
}

// The command from the package comment starts, and hands its folder to the example.
func TestCommand(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "run", "./examples/batch", "-dir", "LICENSE")
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "LICENSE") {
		t.Errorf("with a file in the place of the folder: %v\n%s", err, out)
	}
}

func TestRun(t *testing.T) {
	got, log := example(t, "")
	const want = `Monday: web1 builds the report.
  web1: holds the lease, with token 1
  web1: status.json created, token 1: monday, 0 of 2 parts
  web1: results/monday-north.csv created, token 1.2
  web1: status.json replaced, token 1.3: monday, 1 of 2 parts
  web1: results/monday-south.csv created, token 1.4
  web1: status.json replaced, token 1.5: monday, done

Tuesday: web1 is cut off from the issuer halfway, and web2 takes over.
  web1: holds the lease, with token 2
  web1: status.json replaced, token 2: tuesday, 0 of 2 parts
  web1: results/tuesday-north.csv created, token 2.2
  (web1 is cut off; web2 waits until its lease has not been renewed for its TTL)
  web2: holds the lease, with token 3
  web2: status.json replaced, token 3: tuesday, 0 of 2 parts
  web2: results/tuesday-north.csv replaced, token 3.2
  web2: status.json replaced, token 3.3: tuesday, 1 of 2 parts
  web2: results/tuesday-south.csv created, token 3.4
  web2: results/monday-north.csv deleted, token 3.5
  web2: results/monday-south.csv deleted, token 3.6
  web2: status.json replaced, token 3.7: tuesday, done
  (web1 resumes)
  web1: stops: lease lost: scope nightly/report, token 2: no heartbeat was accepted for 2.7s: not sent: the connection is down
  web1: refused: stale token 2.3 for s3://reports/status.json: already written with 3.7 (scope nightly/report)

status.json holds {"by":"web2","says":"tuesday, done"}
results/tuesday-north.csv has token 3.2
results/tuesday-south.csv has token 3.4
`
	if got != want {
		t.Errorf("it wrote\n%s\nwant\n%s", got, want)
	}
	for _, line := range []string{
		`level=WARN msg="heartbeat failed" machine=web1 `,
		`level=INFO msg=put machine=web1 outcome=refused reason=stale scope=nightly/report token=2 url=s3://reports/status.json `,
	} {
		if !strings.Contains(log, line) {
			t.Errorf("it logged\n%s\nwithout\n%s", log, line)
		}
	}
}

// A later run reuses a kept store, with its token numbers and objects.
func TestKept(t *testing.T) {
	dir := t.TempDir()
	example(t, dir)
	got, _ := example(t, dir)
	for _, line := range []string{
		"  web1: holds the lease, with token 4\n",
		"  web1: results/tuesday-south.csv deleted, token 4.6\n",
		`status.json holds {"by":"web2","says":"tuesday, done"}` + "\n",
		"results/tuesday-north.csv has token 6.2\n",
	} {
		if !strings.Contains(got, line) {
			t.Errorf("it wrote\n%s\nwithout\n%s", got, line)
		}
	}
}
