package main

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

// A oneCall is one call of s3fence: its arguments, the command that they select, and what it must close at its end.
type oneCall struct {
	args      []string // as given
	root, cmd *command
	interrupt context.CancelFunc // ends the command as Ctrl-C does

	*streams
	closers []func() error
}

// newProcess returns a process that has no arguments yet.
func newProcess(out *streams) *oneCall { return &oneCall{streams: out} }

// choose makes c the command that runs.
func (a *oneCall) choose(c *cobra.Command) { a.cmd = a.root.declared(c) }

// traitsOf returns the traits that c has declared.
func (a *oneCall) traitsOf(c *cobra.Command) traits.Command { return a.root.declared(c).traits }

// atExit adds a function for [oneCall.closeAll].
func (a *oneCall) atExit(f func() error) { a.closers = append(a.closers, f) }

// closeAll calls the functions of [oneCall.atExit] in their order, and yields their errors.
func (a *oneCall) closeAll() iter.Seq[error] {
	return func(yield func(error) bool) {
		for _, f := range a.closers {
			if err := f(); err != nil && !yield(err) {
				return
			}
		}
	}
}

// operands returns the command's arguments, without its flags and without the arguments of its job.
func (a *oneCall) operands() []string {
	return hint.Command{Cobra: a.cmd.Command, Traits: a.cmd.traits, Args: a.args}.Operands()
}

// destination returns the URL that the command writes to, as it was given. It is "" for a dry run,
// and for a command that writes no object.
func (a *oneCall) destination() string {
	if a.cmd.traits.Destination == nil || *a.cmd.dryRun {
		return ""
	}
	if url := a.cmd.traits.Destination(a.cmd.Flags().Args()); s3text.IsURL(url) {
		return url
	}
	return ""
}

// startTimeout starts the clock of --timeout, before the command's first request. Run and serve start their
// own, which ends when the work begins.
func (a *oneCall) startTimeout() error {
	timeout := *a.cmd.timeout
	if timeout < 0 {
		return usage.Errorf("--timeout %s is negative", timeout)
	}
	a.interruptAfter(timeout)
	return nil
}

// interruptAfter returns the timer of a --timeout, or nil if that sets no limit.
func (a *oneCall) interruptAfter(timeout time.Duration) *time.Timer {
	if timeout <= 0 {
		return nil
	}
	a.timeoutAt = time.Now().Add(timeout)
	return time.AfterFunc(timeout, func() {
		a.log.Warn("--timeout has expired", "timeout", timeout)
		a.interrupt()
	})
}
