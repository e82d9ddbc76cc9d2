package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// steppedMachine returns a machine whose leases last. Its s3fence put and its ./job print "begun", and then wait
// for [machine.resume] if paused is set. The job writes $TEXT to $OUT, and exits with $CODE.
func (s *story) steppedMachine(paused bool) machine {
	s.t.Helper()
	m := machine{s, s.t.TempDir()}
	if paused {
		if err := syscall.Mkfifo(filepath.Join(m.dir, "pause"), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	const pause = "echo begun; [ ! -p pause ] || read go <pause"
	s.write(filepath.Join(m.dir, "s3fence"), fmt.Sprintf(`#!/bin/sh
case $1 in
run) shift; set -- run --ttl 1h "$@" ;;
put) %s ;;
esac
exec '%s' "$@"
`, pause, exe()))
	s.write(filepath.Join(m.dir, "job"), "#!/bin/sh\n"+pause+"\n"+clientVariable+`=1 "$CLIENT" put "$OUT" "$TEXT" && exit ${CODE:-0}`)
	return m
}

func (s *story) wantObject(key, want string) {
	s.t.Helper()
	if got := s3fenceSays(s.t, s.env, "cat", "s3://bucket/reports/"+key); got != want {
		s.t.Errorf("%s has %q, want %q", key, got, want)
	}
}

func TestUploadersTakeTurns(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	upload := blockOf(t, "docs/uploads.md", "Upload finished files", "sh")
	s := newStory(t)
	uploader := func(name string, paused bool) machine {
		m := s.steppedMachine(paused)
		if err := os.Mkdir(filepath.Join(m.dir, "out"), 0o700); err != nil {
			t.Fatal(err)
		}
		s.write(filepath.Join(m.dir, "out", name), name)
		s.write(filepath.Join(m.dir, "out", "both"), name)
		return m
	}
	slow := uploader("slow", true)
	first := slow.start("sh", "-c", upload)
	first.line("begun")
	second := uploader("quick", false).start("sh", "-c", upload)
	second.says("waiting")
	slow.resume()
	first.end(0)
	second.end(0)
	s.wantObject("slow", "slow")
	s.wantObject("quick", "quick")
	s.wantObject("both", "quick")

	// A machine without the directory fails, and ends its turn.
	s.steppedMachine(false).start("sh", "-c", upload).end(1)
	uploader("last", false).start("sh", "-c", upload).end(0)
	s.wantObject("both", "last")
}

// child starts a child of an array job, which writes text to INDEX/part.
func (m machine) child(entryPoint string, index int, text string, env ...string) *running {
	m.t.Helper()
	m.write(filepath.Join(m.dir, "entrypoint"), entryPoint)
	i := strconv.Itoa(index)
	return m.startWith(append([]string{"AWS_BATCH_JOB_ARRAY_INDEX=" + i, "OUT=s3://bucket/reports/" + i + "/part", "TEXT=" + text}, env...), "./entrypoint", "./job")
}

// runArray runs three children, none of which writes before all have begun.
func (s *story) runArray(entryPoint, text string, env ...string) {
	s.t.Helper()
	var machines []machine
	var children []*running
	for i := range 3 {
		machines = append(machines, s.steppedMachine(true))
		children = append(children, machines[i].child(entryPoint, i, text, env...))
	}
	for _, child := range children {
		child.line("begun")
	}
	for _, m := range machines {
		m.resume()
	}
	for i, child := range children {
		child.end(0)
		s.wantObject(strconv.Itoa(i)+"/part", text)
	}
}

func TestRecipeArrayWithAPrefixForEachIndex(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	entryPoint := earlierRecipe(t, "array_job.sh")
	s := newStory(t)
	s.runArray(entryPoint, "monday")
	s.steppedMachine(false).child(entryPoint, 1, "broken", "CODE=3").end(3)
	s.runArray(entryPoint, "tuesday")

	// Outside an array job, the job does not start.
	if out := s.steppedMachine(false).startWith(nil, "sh", "-c", "(set -- ./job\n"+entryPoint+") || echo failed").end(0); out != "failed\n" {
		t.Errorf("without an index: %q", out)
	}
	// An unexpanded variable is a prefix like any other.
	const unexpanded = "s3://bucket/reports/$AWS_BATCH_JOB_ARRAY_INDEX/"
	s.steppedMachine(false).start("s3fence", "run", unexpanded, "--", "true").end(0)
}

func TestRecipeArrayWithOneToken(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	deploy, replica := replicaCommands(t)
	forArray := strings.NewReplacer("/state/", "/reports/", "python service.py", `"$@"`).Replace
	submission, entryPoint := "set -e\n"+forArray(deploy)+`echo "TOKEN=$TOKEN"`, "#!/bin/sh\n"+forArray(replica)
	s := newStory(t)
	submitter := s.steppedMachine(false)
	submit := func() string { return strings.TrimSpace(submitter.start("sh", "-c", submission).end(0)) }
	monday := submit()
	s.runArray(entryPoint, "monday", monday)
	s.steppedMachine(false).child(entryPoint, 1, "broken", monday, "CODE=3").end(3)
	s.steppedMachine(false).child(entryPoint, 1, "retried", monday).end(0)
	s.wantObject("1/part", "retried")

	slow := s.steppedMachine(true)
	late := slow.child(entryPoint, 2, "monday", monday)
	late.line("begun")
	s.runArray(entryPoint, "tuesday", submit())
	slow.resume()
	late.end(10)
	s.steppedMachine(false).child(entryPoint, 2, "monday", monday).end(10)
	s.wantObject("2/part", "tuesday")

	// Without a token, no job is submitted, and no child starts.
	s.steppedMachine(false).child(entryPoint, 2, "no token").end(12)
	noStore := []string{"S3FENCE_LOCAL=" + s.input}
	if out := submitter.startWith(noStore, "sh", "-c", submission).end(1); out != "" {
		t.Errorf("submitted: %s", out)
	}
}
