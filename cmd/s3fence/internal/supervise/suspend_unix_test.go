//go:build unix

package supervise

import (
	"bufio"
	"crypto/rand"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// newMark returns a mark that no other process has, even if these tests run twice at once. A test
// signals every process that has its mark.
func newMark() string {
	return "MARK=" + rand.Text()
}

// scripted returns a bash script as a command with a mark, and the lines that it prints.
func scripted(t *testing.T, script string) (cmd *exec.Cmd, mark string, said *bufio.Reader) {
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		out.Close()
		in.Close()
	})
	cmd = exec.Command("bash", "-c", script)
	cmd.Stdout = in
	mark = newMark()
	cmd.Env = append(cmd.Environ(), mark)
	return cmd, mark, bufio.NewReader(out)
}

// started starts a command whose processes end with the test.
func started(t *testing.T, cmd *exec.Cmd, mark string) *process {
	t.Helper()
	p, err := start(cmd, Options{Mark: mark})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	t.Cleanup(p.kill)
	return p
}

func wantLine(t *testing.T, said *bufio.Reader, want string) string {
	t.Helper()
	line, err := said.ReadString('\n')
	if !strings.Contains(line, want) {
		t.Fatalf("got %q, %v; want %q", line, err, want)
	}
	return line
}

// A shell with job control takes a step that it finds stopped for finished.
func TestParentsDoNotSeeASuspension(t *testing.T) {
	defer func(was time.Duration) { stopTimeout = was }(stopTimeout)
	stopTimeout = time.Hour
	cmd, mark, said := scripted(t, `set -m; sh -c 'echo ready; read go'; echo step returned $?`)
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := started(t, cmd, mark)
	wantLine(t, said, "ready")
	for range 50 {
		p.suspend()
		p.resume()
	}
	if !runs(p.inside.current().cmd.Process.Pid) {
		t.Error("the witness is still stopped")
	}
	_, _ = io.WriteString(input, "\n") // the step may be gone
	wantLine(t, said, "step returned 0")
}

// A wrapper that stops itself after each suspension is woken, and each suspension has its own lines in the log.
func TestWrapperStopsItself(t *testing.T) {
	cmd, mark, said := scripted(t, `
		sleep 600 &
		for round in 1 2; do
			trap 'trap - CONT; kill -STOP $$; woken=$round' CONT
			echo ready
			until [ "$woken" = $round ]; do sleep 0.05; done
		done
		kill $!`)
	logs, logger := io.Pipe()
	logged := bufio.NewReader(logs)
	var state Lapse
	ended := make(chan int)
	go func() {
		log := slog.New(slog.NewTextHandler(logger, nil))
		code, _ := Run(t.Context(), cmd, Options{Mark: mark, Grace: time.Hour, Owning: t.Context(), Writes: func() Writes { return Writes{} }, Lapse: &state, Log: log})
		ended <- code
	}()
	lines := make(map[string]bool)
	for range 2 {
		wantLine(t, said, "ready")
		for _, want := range []string{"is suspended", "goes on"} {
			state.Set(want == "is suspended")
			_, line, _ := strings.Cut(wantLine(t, logged, want), " ") // without the time of the line
			lines[line] = true
		}
	}
	if code := <-ended; code != 0 || len(lines) != 4 {
		t.Errorf("exit code %d, and the lines %v", code, lines)
	}
}

// A wrapper's child may have ended before we look.
func TestWrapperOutlivesItsChild(t *testing.T) {
	cmd, mark, said := scripted(t, `echo ready; read go`)
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	p := started(t, cmd, mark)
	wantLine(t, said, "ready")
	stopAndWait(p.pid, time.Now().Add(time.Hour))
	p.wakeParents()
	if !runs(p.pid) {
		t.Error("the wrapper is still stopped")
	}
}

// What a nested run has suspended is stopped as a whole, and is not ours to wake. It has that run's
// mark, or has cleared its environment.
func TestStoppedFamilyIsNotWoken(t *testing.T) {
	for _, env := range []string{"env " + newMark(), "env -i"} {
		cmd, mark, said := scripted(t, "exec "+env+` sh -c 'sleep 600 & echo ready; wait'`)
		p := started(t, cmd, mark)
		wantLine(t, said, "ready")
		family := p.members().each
		for _, pid := range family {
			stopAndWait(pid, time.Now().Add(time.Hour))
		}
		p.wakeParents()
		if len(family) != 2 || slices.ContainsFunc(family, runs) {
			t.Errorf("%s: of the processes %v, one was woken", env, family)
		}
	}
}

// Our lease says nothing about that of a nested run.
func TestNestedSuspensionOutlastsOurs(t *testing.T) {
	const sleeper = ` sh -c 'echo $$; exec sleep 600'`
	cmd, mark, said := scripted(t, "set -m; "+newMark()+sleeper+" & exec"+sleeper)
	p := started(t, cmd, mark)
	// Both must have spoken, because bash ends its stopped jobs when it comes to an exec.
	var nested int
	for range 2 {
		pid, err := strconv.Atoi(strings.TrimSpace(wantLine(t, said, "\n")))
		if err != nil {
			t.Fatal(err)
		}
		if pid != p.pid {
			nested = pid
		}
	}
	stopAndWait(nested, time.Now().Add(time.Hour))
	p.suspend()
	p.resume()
	if held := p.members().stoppedByNested; !slices.Equal(held, []int{nested}) || !runs(p.pid) {
		t.Errorf("the processes %v are held, want %d", held, nested)
	}
}
