package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// errEmptyInput means that a stream ended before its first byte, as a pipe does if its
// first command failed.
var errEmptyInput = errors.New("is empty")

var errNoInput = errors.New("standard input is absent")

// standardInput is the source of put -. Without standard input, as in a cron job or
// after <&-, the system provides /dev/null, so the upload would be empty.
func (con *console) standardInput(allowEmpty bool) (source, error) {
	if f, ok := con.stdin.(*os.File); ok && !allowEmpty && isNull(f) {
		return source{}, fmt.Errorf("%w: %w (closed, or %s): nothing to upload", guard.ErrInvalid, errNoInput, os.DevNull)
	}
	return source{what: "standard input", r: con.stdin, close: func() error { return nil }}, nil
}

// openNamed is the source of put FILE. Anything other than a regular file, such as
// /dev/stdin, a named pipe or the shell's <(COMMAND), is a stream, and is just as likely to
// be empty by mistake.
func openNamed(name string) (source, error) {
	fi, err := os.Stat(name)
	if err != nil || fi.IsDir() || fi.Mode().IsRegular() {
		return openSource(name)
	}
	f, err := os.Open(name)
	if err != nil {
		return source{}, fmt.Errorf("read the source: %w", err)
	}
	return source{what: name, r: f, close: f.Close}, nil
}

func isNull(f *os.File) bool {
	fi, err := f.Stat()
	if err != nil {
		return true // reading would fail too
	}
	null, err := os.Stat(os.DevNull)
	return err == nil && os.SameFile(fi, null)
}

// notEmpty reads r, and fails if r is empty.
type notEmpty struct {
	r    io.Reader
	read bool
}

// Read implements io.Reader.
func (e *notEmpty) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	if e.read = e.read || n > 0; err == io.EOF && !e.read {
		err = errEmptyInput
	}
	return n, err
}

// A commandSource runs a command and reads its output. It starts the command at the
// first Read, after the token was taken, so that the command's input is not older than
// the token. If the command fails, the stream ends with an error instead of io.EOF, so
// that nothing is written.
type commandSource struct {
	cmd    *exec.Cmd
	name   string
	done   <-chan struct{} // closed when we are interrupted
	cancel context.CancelFunc
	out    io.ReadCloser
	err    error
	// wait may be called by Close and by an abandoned Read at once. A second cmd.Wait would hang.
	wait    func() error
	started atomic.Bool
}

// commandGrace is how long a command may take to end after it was signalled.
const commandGrace = 10 * time.Second

// signalDelay is how long we may take to notice a signal.
const signalDelay = 200 * time.Millisecond

// fromCommand is the source of put --from-command. It fails at once if the command
// can't be found.
func (con *console) fromCommand(ctx context.Context, argv []string) (source, error) {
	if len(argv) == 0 {
		return source{}, usagef("--from-command needs a command: put --from-command DST -- COMMAND ARG...")
	}
	ctx, cancel := context.WithCancel(ctx)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if cmd.Err != nil {
		cancel()
		return source{}, fmt.Errorf("run the command: %w", cmd.Err)
	}
	c := &commandSource{cmd: cmd, name: cmd.Path, done: ctx.Done(), cancel: cancel, wait: sync.OnceValue(cmd.Wait)}
	viaShell(cmd)
	cmd.Stdin, cmd.Stderr = con.stdin, con.stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = commandGrace
	return source{what: "the output of " + argv[0], r: c, close: c.Close}, nil
}

// Read implements io.Reader.
func (c *commandSource) Read(p []byte) (int, error) {
	if c.out == nil && c.err == nil {
		if c.out, c.err = c.cmd.StdoutPipe(); c.err == nil {
			c.err = c.cmd.Start()
		}
		if c.err != nil {
			c.err = fmt.Errorf("run the command: %w", c.err)
		}
		c.started.Store(c.err == nil)
	}
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.out.Read(p)
	if err != io.EOF {
		return n, err
	}
	c.err = io.EOF
	if err := c.wait(); err != nil {
		c.err = fmt.Errorf("%s failed (%w), so its output is not written", c.name, err)
		// Ctrl-C reaches the command too, which may end before we notice ours.
		select {
		case <-c.done:
			c.err = fmt.Errorf("interrupted, the output of %s is not written: %w", c.name, context.Canceled)
		case <-time.After(signalDelay):
		}
	}
	return n, c.err
}

// Close ends the command if it is still running.
func (c *commandSource) Close() error {
	c.cancel()
	if c.started.Load() {
		_ = c.wait() // it fails if we ended it
	}
	return nil
}
