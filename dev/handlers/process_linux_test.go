package handlers

// This file runs the manual's programs that are not Lambda functions.

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A process is a running program. It is killed when its test ends.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.Writer
	stdout *bufio.Scanner
}

// start runs a program with the account's variables, and these.
func (a *account) start(env []string, command ...string) *process {
	a.t.Helper()
	build(a.t)
	cmd := exec.CommandContext(a.t.Context(), command[0], command[1:]...)
	cmd.Env = append(a.environ(), env...)
	cmd.Stderr = a.t.Output()
	stdin, err := cmd.StdinPipe()
	check(a.t, err)
	stdout, err := cmd.StdoutPipe()
	check(a.t, err)
	check(a.t, cmd.Start())
	a.t.Cleanup(func() { _ = cmd.Wait() }) // a test that needs the exit code has waited already
	return &process{a.t, cmd, stdin, bufio.NewScanner(stdout)}
}

// startPython runs main.py among these modules, in which the manual's bucket becomes the account's.
func (a *account) startPython(python string, modules map[string]string) *process {
	a.t.Helper()
	dir := a.t.TempDir()
	for name, text := range modules {
		check(a.t, os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "s3://bucket", "s3://"+a.bucket)), 0o600))
	}
	return a.start([]string{"PYTHONPATH=../../python/src"}, python, "-B", "-u", filepath.Join(dir, "main.py"))
}

// line returns the rest of the next line of output that has this prefix, or "" if the output ends.
func (p *process) line(prefix string) string {
	for p.stdout.Scan() {
		if rest, ok := strings.CutPrefix(p.stdout.Text(), prefix); ok {
			return rest
		}
	}
	return ""
}

// ask sends a line to a program of testdata/services, and returns its result.
func (p *process) ask(line string) string {
	if _, err := fmt.Fprintln(p.stdin, line); err != nil {
		return err.Error()
	}
	return p.line("result: ")
}

// wantExit waits for the process, and checks its exit code.
func (p *process) wantExit(code int) {
	p.t.Helper()
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != code {
		p.t.Fatalf("it has ended with %v, want the exit code %d", err, code)
	}
}
