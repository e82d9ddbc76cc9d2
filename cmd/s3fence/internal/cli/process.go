package cli

import (
	"context"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Process is one call of s3fence: its arguments, the command that they select, and what it must close at its end.
type Process struct {
	Args      []string // as given
	Root, Cmd *Command
	Interrupt context.CancelFunc // ends the command as Ctrl-C does

	out     *Output
	closers []func() error
}

// NewProcess returns a Process that has no arguments yet.
func NewProcess(out *Output) *Process { return &Process{out: out} }

// Choose makes c the command that runs.
func (proc *Process) Choose(c *cobra.Command) { proc.Cmd = proc.Root.declared(c) }

// TraitsOf returns the traits that c has declared.
func (proc *Process) TraitsOf(c *cobra.Command) traits.Command { return proc.Root.declared(c).Traits }

// AtExit adds a function for [Process.CloseAll].
func (proc *Process) AtExit(f func() error) { proc.closers = append(proc.closers, f) }

// CloseAll calls the functions of [Process.AtExit] in their order, and yields their errors.
func (proc *Process) CloseAll() iter.Seq[error] {
	return func(yield func(error) bool) {
		for _, f := range proc.closers {
			if err := f(); err != nil && !yield(err) {
				return
			}
		}
	}
}

// Operands returns the command's arguments, without its flags and without the arguments of its job.
func (proc *Process) Operands() []string {
	return hint.Command{Cobra: proc.Cmd.Command, Traits: proc.Cmd.Traits, Args: proc.Args}.Operands()
}

// destination returns the URL that the command writes to, as it was given. It is "" for a dry run,
// and for a command that writes no object.
func (proc *Process) destination() string {
	if proc.Cmd.Traits.Destination == nil || *proc.Cmd.dryRun {
		return ""
	}
	if url := proc.Cmd.Traits.Destination(proc.Cmd.Flags().Args()); s3text.IsURL(url) {
		return url
	}
	return ""
}

// StartTimeout starts the clock of --timeout, before the command's first request. Run and serve start their
// own, which ends when the work begins.
func (proc *Process) StartTimeout() error {
	timeout := *proc.Cmd.timeout
	if timeout < 0 {
		return usage.Errorf("--timeout %s is negative", timeout)
	}
	proc.InterruptAfter(timeout)
	return nil
}

// InterruptAfter returns the timer of a --timeout, or nil if that sets no limit.
func (proc *Process) InterruptAfter(timeout time.Duration) *time.Timer {
	if timeout <= 0 {
		return nil
	}
	proc.out.TimeoutAt = time.Now().Add(timeout)
	return time.AfterFunc(timeout, func() {
		proc.out.Log.Warn("--timeout has expired", "timeout", timeout)
		proc.Interrupt()
	})
}
