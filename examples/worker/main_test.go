package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Run the command from the package comment, as a reader would.
func TestRun(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "run", "./examples/worker")
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	lines := strings.Split(string(out), "\n")
	if len(lines) > 4 {
		slices.Sort(lines[1:4]) // the three concurrent deliveries finish in any order
	}
	const want = `Message A is delivered three times at once: one write.
  message A, token 1: already-applied
  message A, token 1: already-applied
  message A, token 1: created
  today.txt holds "report for Monday"

Message A again, and its work produces nothing: the good report stays.
  message A, token 1: kept
  today.txt holds "report for Monday"

Message B is newer.
  message B, token 2: replaced
  today.txt holds "report for Tuesday"

Message A once more, late: B's report stays.
  message A, token 1: superseded
  today.txt holds "report for Tuesday"

300 messages in a row make the same report.
  none has failed
`
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("it wrote\n%s\nwant\n%s", got, want)
	}
}
