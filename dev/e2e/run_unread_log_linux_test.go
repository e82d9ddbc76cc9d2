package e2e

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// fullPipe returns a pipe that accepts no more bytes until it is read.
func fullPipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	size, err := unix.FcntlInt(w.Fd(), unix.F_GETPIPE_SZ, 0)
	if err == nil {
		_, err = w.WriteString(strings.Repeat("\n", size))
	}
	if err != nil {
		t.Fatal(err)
	}
	return r, w
}

// A run whose output nobody reads still stops its job, releases its lease and exits.
func TestRunWithAnUnreadLog(t *testing.T) {
	t.Parallel()
	const scope = "s3://demo/out/"
	// start returns when the job has begun.
	start := func(t *testing.T, output *os.File, then string, flags ...string) (run *exec.Cmd, leaseIsFree func() bool) {
		dir := t.TempDir()
		local := "--local=" + filepath.Join(dir, "store")
		s3fenceSays(t, nil, "claim", local, "--scope", scope)
		ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
		t.Cleanup(cancel)
		run = exec.CommandContext(ctx, exe(), slices.Concat([]string{"run", scope, local}, flags, []string{"--", "sh", "-c", ": >begun; " + then})...)
		run.Dir = dir
		run.Env = environment(t)
		run.Stdout = output
		run.Stderr = output
		run.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := run.Start(); err != nil {
			t.Fatal(err)
		}
		sweepOnFailure(t, run)
		serverstest.Until(t, "the job has begun", func() bool {
			_, err := os.Stat(filepath.Join(dir, "begun"))
			return err == nil
		})
		return run, func() bool { return strings.Contains(s3fenceSays(t, nil, "lease", "show", local, scope), "is free") }
	}

	for name, flags := range map[string][]string{"SIGTERM": nil, "SIGTERM with --json and -v": {"--json", "-v"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, output := fullPipe(t)
			run, leaseIsFree := start(t, output, "exec sleep 600", flags...)
			run.Process.Signal(syscall.SIGTERM)
			if err := run.Wait(); run.ProcessState.ExitCode() != 143 || !leaseIsFree() {
				t.Errorf("%v, and the lease is free: %t", err, leaseIsFree())
			}
		})
	}
	t.Run("--max-runtime", func(t *testing.T) {
		t.Parallel()
		_, output := fullPipe(t)
		run, leaseIsFree := start(t, output, "exec sleep 600", "--max-runtime", "3s")
		if err := run.Wait(); run.ProcessState.ExitCode() != 124 || !leaseIsFree() {
			t.Errorf("%v, and the lease is free: %t", err, leaseIsFree())
		}
	})
	t.Run("a late reader misses nothing", func(t *testing.T) {
		t.Parallel()
		reader, output := fullPipe(t)
		run, leaseIsFree := start(t, output, "true")
		output.Close()
		serverstest.Until(t, "the lease is free", leaseIsFree)
		var said string
		for lines := bufio.NewScanner(reader); lines.Scan(); {
			said += lines.Text()
		}
		if err := run.Wait(); err != nil || !strings.Contains(said, "0 writes through the gateway") {
			t.Errorf("%v, and it said %q", err, said)
		}
	})
}
