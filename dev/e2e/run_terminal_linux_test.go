package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// scripted opens a shell, and starts a bash script in it.
func scripted(t *testing.T, script string, env ...string) (s *shell, dir string) {
	t.Helper()
	dir = jobStore(t)
	name := filepath.Join(dir, "script")
	if err := os.WriteFile(name, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	s = openShell(t, append(env, "S3FENCE_LOCAL="+dir, "S3FENCE_SCOPE=s", "S3FENCE_ROOT=s3://demo", "AWS_EC2_METADATA_DISABLED=true")...)
	s.enter("bash " + name)
	return s, dir
}

// Ctrl-C stops the calling script.
func TestCtrlCStopsTheScript(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, command := range []string{"run --", "put --from-command s3://demo/k --"} {
		t.Run(command, func(t *testing.T) {
			s, _ := scripted(t, "s3fence "+command+" sh -c 'echo begun >&2; exec sleep 600'\necho next step")
			s.waitFor("begun")
			s.send("\x03")
			if said := s.waitFor("prompt "); strings.Contains(said, "next step") {
				t.Errorf("the script went on: %q", said)
			}
			s.enter("echo code $?")
			if got := s.number("code"); got != 130 {
				t.Errorf("exit code %d", got)
			}
		})
	}
}

// The terminal's signals miss a command that has made a group of its own.
func TestCtrlCReachesTimeout(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s, _ := scripted(t, `s3fence run -- timeout 600 sh -c 'trap "echo got INT; exit" INT; echo begun; while :; do sleep 0.05; done'`)
	s.waitFor("begun")
	s.send("\x03")
	s.waitFor("got INT")
}

// The command and the rest of the pipeline share the terminal.
func TestRunSharesTheTerminal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("a pager", func(t *testing.T) {
		s, dir := scripted(t, `s3fence run -- sh -c 'sleep 0.3; echo one; until [ -e $S3FENCE_LOCAL/end ]; do sleep 0.05; done' |
			{ read line; echo more; read key </dev/tty; echo pressed $key; touch $S3FENCE_LOCAL/end; }; echo over`)
		s.waitFor("more")
		s.enter("q")
		s.waitFor("pressed q")
		s.waitFor("over")
		wantReleased(t, dir)
	})
	t.Run("a prompt beside piped input", func(t *testing.T) {
		s, _ := scripted(t, `echo data | s3fence run -- sh -c 'echo password; read word </dev/tty; echo $word $(cat)'`)
		s.waitFor("password")
		s.enter("sesame")
		s.waitFor("sesame data")
	})
}

// With a terminal, each signal reaches the command once, whoever sent it, and spares the script.
func TestRunSignalsWithTerminal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s, dir := scripted(t, `trap : INT; s3fence run -v 2>$S3FENCE_LOCAL/log -- sh -c 'trap "echo got INT" INT; trap "echo got USR1" USR1; echo run $PPID; while :; do sleep 0.05; done'; echo code $?`)
	run := s.number("run")
	for i, interrupt := range []func(){func() { s.send("\x03") }, func() { kill(t, run, syscall.SIGINT) }, func() { s.send("\x03") }} {
		interrupt()
		s.waitFor("got INT")
		// Ctrl-C may reach the command long before run, which would take the next INT for a copy.
		serverstest.Until(t, "run is done with the signal", func() bool {
			log, _ := os.ReadFile(filepath.Join(dir, "log"))
			return strings.Count(string(log), "signal=interrupt") > i
		})
		kill(t, run, syscall.SIGUSR1)
		if said := s.waitFor("got USR1"); strings.Contains(said, "got INT") {
			t.Errorf("twice: %q", said)
		}
	}
	kill(t, run, syscall.SIGTERM)
	if got := s.number("code"); got != 143 {
		t.Errorf("exit code %d", got)
	}
}

// With a terminal, run finds the command's processes in its own group, also orphans.
func TestRunFindsItsProcesses(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("Ctrl-C ends the wrapper", func(t *testing.T) {
		// bash, unlike sh, can start a job in the background that does not ignore INT.
		s, _ := scripted(t, `s3fence run --guard-s3 --grace 10m -- bash -c '(trap - INT; exec sh -c "$JOB") & wait'`, "JOB="+checkpoint, "CLIENT="+testClient(t))
		s.waitFor("ready")
		s.send("\x03")
		s.waitFor("saved")
		s.waitFor("scope s is held by")
		s.waitFor("1 write through the gateway")
	})
	t.Run("the lease is lost", func(t *testing.T) {
		// cat ends when all of them have.
		s, dir := scripted(t, `s3fence run --ttl `+briefTTL+` --grace 100ms -- sh -c '(sleep 600 &); (setsid sleep 600 &); timeout 600 sleep 600 & trap "" TERM; env -i sleep 600 & echo ready; wait' | cat; echo codes ${PIPESTATUS[*]}`)
		s.waitFor("ready")
		endLocalLease(t, dir, "s")
		s.waitFor("codes 10 0")
	})
}
