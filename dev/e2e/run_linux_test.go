package e2e

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// As the first process of a container, run reaps the command's orphans, forwards signals,
// and passes on the exit code.
func TestRunAsFirstProcess(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	ns := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	if os.Geteuid() != 0 {
		ns.Cloneflags |= syscall.CLONE_NEWUSER
	}
	try := exec.CommandContext(t.Context(), "true")
	try.SysProcAttr = ns
	if err := try.Run(); errors.Is(err, syscall.EPERM) {
		t.Skip("left out: this machine gives no PID namespace")
	}
	dir := jobStore(t)
	env := []string{"S3FENCE_LOCAL=" + dir}
	run := func(script string) *running {
		return begin(t, ns, env, "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", script)
	}
	// kill -0 finds a process until it is reaped.
	r := run(`
		orphan=$(sh -c 'sleep 0.2 >/dev/null & echo $!')
		i=0
		while kill -0 $orphan; do
			i=$((i+1))
			[ $i -gt 600 ] && exit 9
			sleep 0.05
		done
		exit 5`)
	r.end(5)

	r = run(`trap 'exit 7' TERM; echo ready $PPID; while :; do sleep 0.05; done`)
	if r.line("ready") == "1" {
		t.Error("run is the first process itself")
	}
	r.send(syscall.SIGTERM)
	r.end(7)

	// A TERM for every process reaches the second run twice, and the command once. That run is stopped
	// meanwhile, so that this test may be as slow as it likes.
	r = run(signalNamer)
	r.line("sh ready")
	second := descendants(r.Process.Pid)[0]
	awaitWitnesses(t, second)
	kill(t, second, syscall.SIGSTOP)
	wantStopped(t, second)
	r.send(syscall.SIGTERM)
	serverstest.Until(t, "the first run has passed TERM on", func() bool { return isPending(second, syscall.SIGTERM) })
	for _, pid := range descendants(r.Process.Pid) {
		_ = syscall.Kill(pid, syscall.SIGTERM) // a sleep may be over
	}
	r.line("sh TERM")
	kill(t, second, syscall.SIGCONT)
	for range 2 { // the first may overtake the TERM
		r.send(syscall.SIGUSR1)
		r.line("sh USR1")
	}
	if err := os.WriteFile(filepath.Join(dir, "end"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r.end(0)

	run(`kill -9 $$`).end(128 + 9)
	run(`exit 0`).end(0)
}

// A shell is an interactive shell with its own terminal.
type shell struct {
	*exec.Cmd
	t        *testing.T
	terminal *os.File
	said     string // output not yet consumed
}

// openTerminal returns the two sides of a new terminal: the user's, and the one for programs.
func openTerminal(t *testing.T) (terminal, ours *os.File) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() }) // which hangs up on the shell
	var n int
	conn, err := terminal.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if cerr := conn.Control(func(fd uintptr) {
		if err = unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0); err == nil {
			n, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
		}
	}); cerr != nil || err != nil {
		t.Fatal(cerr, err)
	}
	ours, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return terminal, ours
}

func openShell(t *testing.T, env ...string) *shell {
	t.Helper()
	terminal, ours := openTerminal(t)
	defer ours.Close()
	s := &shell{exec.CommandContext(t.Context(), "bash", "--norc", "--noprofile", "--noediting", "-i"), t, terminal, ""}
	s.Env = environment(t, append(env, "HISTFILE=", "PS1=prompt ", "LC_ALL=C", "TERM=dumb")...)
	s.Stdin, s.Stdout, s.Stderr = ours, ours, ours
	s.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.endSession)
	sweepOnFailure(t, s.Cmd)
	s.waitFor("prompt ")
	s.enter("stty -echo; echo ready")
	s.waitFor("\nready\r\n")
	return s
}

func (s *shell) send(text string) {
	s.t.Helper()
	if _, err := io.WriteString(s.terminal, text); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shell) enter(line string) { s.t.Helper(); s.send(line + "\n") }

// waitFor waits until the terminal shows text, and returns what is before it.
func (s *shell) waitFor(text string) string {
	s.t.Helper()
	if err := s.terminal.SetReadDeadline(time.Now().Add(4 * time.Minute)); err != nil { // as for serverstest.Until
		s.t.Fatal(err)
	}
	b := make([]byte, 4096)
	for {
		if before, after, ok := strings.Cut(s.said, text); ok {
			s.said = after
			return before
		}
		n, err := s.terminal.Read(b)
		s.said += string(b[:n])
		if err != nil {
			s.t.Fatalf("%v while waiting for %q; the terminal shows %q", err, text, s.said)
		}
	}
}

// number waits for the number after word.
func (s *shell) number(word string) int {
	s.t.Helper()
	s.waitFor(word + " ")
	return number(s.t, s.waitFor("\r\n"))
}

// Job control: run stops with its command, and the shell's fg gives both the
// terminal.
func TestRunJobControl(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const ctrlC, ctrlZ = "\x03", "\x1a"
	// start runs the script in the background, and returns run's process.
	start := func(s *shell, script string) int {
		s.enter("s3fence run --guard-s3=false -q --ttl 1h --scope s -- sh -c '" + script + "' & echo job $!")
		return s.number("job")
	}
	t.Run("stopped in the background", func(t *testing.T) {
		s := openShell(t, "S3FENCE_LOCAL="+jobStore(t))
		run := start(s, "exec cat")
		// The shell continues a job only if it knows of the stop, which takes all of run's threads.
		const fg = `until [ -n "$(jobs -s)" ]; do sleep 0.05; done; fg`
		wantStopped(t, run) // because cat tries to read
		s.enter(fg)
		s.enter("hello")
		s.waitFor("hello")
		s.send(ctrlZ)
		wantStopped(t, run)
		s.enter(fg)
		s.enter("again")
		s.waitFor("again")
		s.send(ctrlC)
		s.waitFor("prompt ")
		s.enter("echo code $?")
		if got := s.number("code"); got != 130 {
			t.Errorf("exit code %d", got)
		}
	})
	t.Run("in the foreground before it reads", func(t *testing.T) {
		dir := jobStore(t)
		s := openShell(t, "S3FENCE_LOCAL="+dir)
		start(s, "while ! [ -e "+filepath.Join(dir, "go")+" ]; do sleep 0.05; done; exec cat")
		s.enter("fg")
		s.waitFor("s3fence run")
		if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		s.enter("hello")
		s.waitFor("hello")
		s.send(ctrlC)
		s.waitFor("prompt ")
		s.enter("echo code $?")
		if got := s.number("code"); got != 130 {
			t.Errorf("exit code %d", got)
		}
	})
	// The shell owns the terminal again, and the exiting process must not take it back.
	t.Run("ends in the background", func(t *testing.T) {
		dir := jobStore(t)
		end := filepath.Join(dir, "end")
		if err := syscall.Mkfifo(end, 0o600); err != nil {
			t.Fatal(err)
		}
		s := openShell(t, "S3FENCE_LOCAL="+dir)
		// It starts no process: a shell does not stop if its child has stopped between fork
		// and exec.
		s.enter("s3fence run --guard-s3=false -q --ttl 1h --scope s -- sh -c 'echo run $PPID; read x < " + end + "'")
		run := s.number("run")
		s.send(ctrlZ)
		wantStopped(t, run)
		s.enter("bg; echo > " + end + "; wait; echo over")
		s.waitFor("over")
		s.enter("echo here")
		s.waitFor("here")
	})
}

// endSession ends what is left of the shell's processes, which could otherwise write to the test's
// folders while those are removed.
func (s *shell) endSession() {
	const state, session = 0, 3
	serverstest.Until(s.t, "the shell's processes have ended", func() bool {
		names, _ := filepath.Glob("/proc/[0-9]*")
		ended := true
		for _, name := range names {
			pid, _ := strconv.Atoi(filepath.Base(name))
			if f := statOf(pid); len(f) > session && f[session] == strconv.Itoa(s.Process.Pid) && f[state] != "Z" {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
				ended = false
			}
		}
		return ended
	})
}
