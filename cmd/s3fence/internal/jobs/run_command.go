package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/nested"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/supervise"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// runCommand runs the command while the run owns its scope. It returns the command's exit code, or an
// error if the run was fenced out or the command's time was up.
func runCommand(ctx context.Context, h *Host, own *runOwner, cmd *exec.Cmd, f runFlags, j *runJSON) (code int, err error) {
	env, err := childEnv(ctx, h, own)
	if err != nil {
		return 0, err
	}
	used := own.Owns()
	for _, m := range own.Members {
		used = append(used, "s3://"+m.Bucket, m.Scope.Site.Counters)
	}
	h.passBucketOwners(&env, used)
	owning, fenceOut := context.WithCancelCause(own.Context())
	defer fenceOut(nil)
	notes := nested.Run(own.dir.Notes)
	if err := notes.Open(h.settings.Env.Run, own.Tokens()...); err != nil {
		return 0, err
	}
	for _, tok := range own.Tokens() {
		go func() { fenceOut(notes.AwaitLate(owning, tok)) }()
	}
	var e *runEndpoint
	if f.guard.on {
		if e, err = openEndpoint(ctx, h, own, &env, f, fenceOut); err != nil {
			return 0, NotStarted(cmd, err)
		}
	} else {
		warnWithoutGateway(ctx, h, env)
	}
	if err := beginWork(ctx, h, own, f); err != nil {
		if e != nil {
			e.Close(ctx, 0)
		}
		return 0, NotStarted(cmd, err)
	}
	if err := own.dir.Keep(); err != nil {
		h.out.Log.WarnContext(ctx, "the run's temporary directory can't be restored if it is cleaned", "error", err)
	}

	if e != nil {
		defer context.AfterFunc(owning, func() {
			e.Stop(ctx, context.Cause(owning))
			close(e.stopped)
		})()
	}
	overdue := fmt.Errorf("%s ran for longer than --max-runtime %v: %w", cmd.Args[0], f.maxRuntime, context.DeadlineExceeded)
	cmd.Env = env
	code, err = supervise.Run(ctx, cmd, supervise.Options{
		Mark: cli.RunVariable + "=" + own.dir.Notes, Grace: f.grace, SingleChild: f.singleChild,
		MaxRuntime: f.maxRuntime, Overdue: cli.WithExitCode(overdue, exitOverdue),
		Log: h.out.Log, Owning: owning, Lapse: &own.lapse,
		Writes: func() supervise.Writes { return writesOf(own, e) },
		Stopping: func(cause error, target string) {
			// A run that was fenced out refuses writes before it signals the command, which could write once more.
			// After --max-runtime it still owns the scope, and the command may save its work.
			if e != nil && owning.Err() != nil {
				<-e.stopped
			}
			why, _ := engine.Explain(cause)
			h.out.Log.WarnContext(ctx, strings.ReplaceAll(why, "-", " ")+": terminating "+target, "grace", f.grace) // the error follows at the end
		},
	})
	own.signalled = ctx.Err() != nil
	own.dir.Restore() // the command's last step may have cleaned the temporary directory
	before := writesOf(own, e)
	if errors.As(err, new(supervise.StartError)) {
		err = notRun(err)
	}
	if e != nil {
		if loss := context.Cause(owning); loss != nil {
			e.Stop(ctx, loss)
		}
		e.Close(ctx, owner.StopTimeout)
		if e.Stale() != nil && errors.Is(err, engine.ErrLeaseLost) {
			err = nil // the write that detected the newer owner also marked the lease as lost
		}
		err = cmp.Or(err, e.Stale())
	}
	loss := context.Cause(owning)
	if after := writesOf(own, e); code == 0 && (after.Busy || after.Failed > before.Failed) { // a write began at the last moment
		err = cmp.Or(err, loss, supervise.ErrCutOff)
	}
	if !errors.Is(loss, engine.ErrLeaseLost) && !errors.Is(loss, engine.ErrStale) { // a successor may take over once the job is done
		err = cmp.Or(err, loss)
	}
	for _, tok := range own.Tokens() {
		err = cmp.Or(err, notes.Late(tok))
	}
	if errors.Is(err, engine.ErrStale) {
		err = cli.WithExitCode(err, cli.ExitCode(engine.ErrStale)) // even if the write may have been applied in time
	}
	if cmd.Process == nil {
		return 0, NotStarted(cmd, err)
	}
	if gerr := reportGuarded(ctx, h, own, e, f.guard, code, err, j); gerr != nil {
		j.Exit = &code
		err = gerr
		j.Failure = cli.NewFailure(err)
	}
	return code, err
}

// writesOf adds up the writes of the job's s3fence commands, and those through e, which may be nil.
func writesOf(own *runOwner, e *runEndpoint) (w supervise.Writes) {
	// An upload ends during a write, so checking uploads before writes sees at least one of the two.
	notes := nested.Run(own.dir.Notes)
	for _, tok := range own.Tokens() {
		w.Uploading = w.Uploading || notes.Sees(tok, nested.Uploading)
		w.Connected = w.Connected || notes.Sees(tok, nested.Connected)
	}
	w.Busy, w.Progress, w.Failed = notes.Writes(own.Tokens()...)
	if e == nil {
		return w
	}
	activity := e.Activity()
	counts := e.Counts()
	w.Busy = w.Busy || activity.Busy()
	w.Progress += activity.Begun + activity.Ended
	w.Failed += counts.Failed + counts.Refused
	w.Uploading = w.Uploading || activity.Uploading()
	w.Connected = w.Connected || activity.Connections > 0
	return w
}

// exitOverdue is the exit code of --max-runtime, and of timeout(1).
const exitOverdue = 124

// exited returns the error that passes a command's exit code on, nil for 0.
func exited(name string, code int) error {
	if code == 0 {
		return nil
	}
	return cli.Reported(cli.WithExitCode(fmt.Errorf("%s: exit code %d", name, code), code))
}

// notRun is the error of a command that can't be run, with the exit codes of shells.
func notRun(err error) error {
	code := 126
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, exec.ErrDot) {
		code = 127
	}
	return cli.WithExitCode(fmt.Errorf("run: %w", err), code)
}

// NotStarted describes an error that kept the command from starting.
func NotStarted(cmd *exec.Cmd, err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("interrupted before the command %q started: %w", cmd.Args[0], err)
	case errors.Is(err, engine.ErrReplaced): // no work was cut short, and another owner has the lease
		return cli.WithExitCode(err, cli.ExitCode(engine.ErrLeaseHeld))
	}
	return err
}
