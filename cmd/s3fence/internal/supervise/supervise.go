// Package supervise runs a command with the processes that it starts, and handles signals.
package supervise

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"time"
)

// Options configure [Run].
type Options struct {
	// Mark is a NAME=VALUE that the command's environment has, and no other process's.
	Mark string
	// Grace is the time between TERM and KILL, and the time for the processes that the command leaves.
	Grace time.Duration
	// SingleChild passes signals on to the command alone.
	SingleChild bool
	// Owning ends when the run no longer owns its scope. The job is then stopped, with that cause.
	Owning context.Context
	// After MaxRuntime, unless that is zero, the job is stopped with the cause Overdue.
	MaxRuntime time.Duration
	Overdue    error
	// Stopping is called before a job that is stopped gets TERM. target is "the command", or a description
	// of its background processes.
	Stopping func(cause error, target string)
	// Lapse says when the processes must be suspended. It must not begin unless [CanSuspend].
	Lapse *Lapse
	// Writes returns the state of the job's writes.
	Writes func() Writes
	Log    *slog.Logger
}

// A StartError means that the command could not be started.
type StartError struct{ error }

func (e StartError) Unwrap() error { return e.error }

// Run runs a command, passes our signals on to it and to the processes below it, and returns
// its exit code: 128 + N for signal N. If the job was stopped, the error is the cause. There is no error
// if o.Owning has ended when only idle daemons were left. ctx is that of [Interruptible]: if it has
// ended, the signal came too early to be passed on, and the command does not start.
func Run(ctx context.Context, cmd *exec.Cmd, o Options) (int, error) {
	signals, stopCatching := catchForwarded()
	defer stopCatching()
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if o.Owning.Err() != nil {
		return 0, context.Cause(o.Owning)
	}
	supervising.Store(true)
	defer supervising.Store(false)
	p, err := start(cmd, o)
	if err != nil {
		return 0, StartError{err}
	}
	defer p.close()
	j := &job{Options: o, process: p, signals: signals, started: time.Now()}
	j.supervise(ctx)
	if j.code != 0 && errors.Is(j.cause, ErrCutOff) { // the command's own failure says more
		return j.code, nil
	}
	return j.code, j.cause
}
