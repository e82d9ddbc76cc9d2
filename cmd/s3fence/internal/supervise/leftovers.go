package supervise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// Writes is the state of a job's writes.
type Writes struct {
	// Progress increases whenever a write begins or ends. Failed increases when one ends without success.
	Progress, Failed int64
	// Busy reports whether a write is in progress.
	Busy bool
	// Uploading reports whether a multipart upload is open. Its writer may be preparing the next part,
	// or may have died long ago.
	Uploading bool
	// Connected reports whether a client has a connection to the gateway.
	Connected bool
}

func (w Writes) unfinished() bool { return w.Busy || w.Uploading }

// ErrCutOff means that the command has succeeded, but a process that it left could not finish its writes.
var ErrCutOff = errors.New("a background process of the command was cut off before it had finished writing: " +
	"let the command end it or wait for it, or allow it more time with --grace")

// An idleLeftover is [ErrCutOff] for a process that has not written during the grace period. It may have
// been about to, as an upload that still reads its input is.
type idleLeftover struct{ grace time.Duration }

func (l idleLeftover) Error() string {
	return fmt.Sprintf("a background process of the command was stopped after it had written nothing for --grace %v: "+
		"let the command wait for it or end it (setsid needs --wait), or allow it more time with --grace", l.grace)
}

func (idleLeftover) Unwrap() error { return ErrCutOff }

// An overdueLeftover is [Options.Overdue] with a different message, for a command that has itself ended in time.
type overdueLeftover struct {
	overdue    error
	maxRuntime time.Duration
}

func (l overdueLeftover) Error() string {
	return fmt.Sprintf("a background process of the command was still writing after --max-runtime %v: let the command end it, or allow more time", l.maxRuntime)
}

func (l overdueLeftover) Unwrap() error { return l.overdue }

// abandonedCure is for an open upload to which nothing is being written. We can't tell whether a process that
// is left will go on with it.
const abandonedCure = "if the job has abandoned it, let the job abort it or end its background processes"

// maxExtension is how long after the command's end its leftovers may write, unless there is a MaxRuntime.
const maxExtension = 10 * time.Minute

// minIdle is how long a process may be idle before it fails the run, even if the grace period is shorter. Some
// helpers end only when they see that the command has, as the resource tracker of Python's multiprocessing does.
const minIdle = time.Second

// leftovers is the wait for the processes that a command has left, such as an upload that reads its
// output, or a daemon. The wait ends when they have not written for a whole grace period. Daemons are
// meant to go on, so they are stopped only if they are at work when they must not be. A sleep that has
// outlived its shell is killed. Any other process would lose its later writes, so it is stopped, and the run fails.
type leftovers struct {
	grace  time.Duration
	since  time.Time // when the command ended
	failed bool      // with an exit code other than 0

	// A write after limit stops the job, with the cause late.
	limit time.Time
	late  error
	// asked counts the signals that have told us to end.
	asked int

	progress int64
	wrote    time.Time // when we last saw a write, if ever
	awake    time.Time // since when they have run without a suspension

	// These record that we have said what we wait for: further writes, or an open upload.
	explainedWrites, explainedUpload bool
}

// remains says what kinds of processes a command has left.
type remains struct {
	// alive reports whether any process is left, and attached whether one of them is neither a daemon nor a sleep.
	alive, attached bool
	// sleeps are the sleep commands that are not daemons. They are listed only if no process is attached, since
	// a shell goes on when its sleep ends.
	sleeps []int
}

// A sighting is what one check of the leftovers has found.
type sighting struct {
	Writes
	remains
	at        time.Time
	suspended bool
	loss      error // why the run no longer owns its scope
}

func newLeftovers(o Options, started, ended time.Time) leftovers {
	l := leftovers{grace: o.Grace, since: ended, awake: ended, progress: o.Writes().Progress}
	if o.MaxRuntime > 0 {
		l.limitTo(started.Add(o.MaxRuntime), overdueLeftover{o.Overdue, o.MaxRuntime})
	} else {
		l.limitTo(ended.Add(maxExtension), ErrCutOff)
	}
	return l
}

// limitTo sets the limit, which never shortens the first grace period.
func (l *leftovers) limitTo(limit time.Time, late error) {
	l.limit = later(limit, l.since.Add(l.grace))
	l.late = late
}

// ask notes a signal that tells us to end. After the first, writes extend the wait no further. The second
// ends it.
func (l *leftovers) ask(at time.Time) {
	l.asked++
	if at.Before(l.limit) {
		l.limitTo(at, ErrCutOff)
	}
}

// isOver reports whether the wait is over. If there is a cause, the job must be stopped and the run fails.
func (l *leftovers) isOver(s sighting) (over bool, cause error) {
	writing := s.Busy || s.Progress != l.progress
	l.progress = s.Progress
	if writing {
		l.wrote = s.at
	}
	if s.suspended {
		l.awake = s.at
	}
	haveWritten := !l.wrote.IsZero()
	// An open upload counts as abandoned if only an idle daemon remains. So does one that a failed command
	// has left, since the run can't then report a false success.
	uploading := s.Uploading && ((s.attached && !l.failed) || s.Connected || haveWritten)
	late := s.at.After(l.limit)
	cause = cmp.Or(s.loss, l.late)

	switch {
	case s.loss != nil && (writing || uploading || s.attached):
		return true, cause
	case !s.alive && !s.Busy:
		return true, nil
	case late && (writing || uploading):
		return true, cause
	case l.asked > 1, s.suspended && (late || l.asked > 0 || s.loss != nil):
		// We can't wait to see whether they have finished.
		if haveWritten || uploading || s.attached {
			return true, cause
		}
		return true, nil
	case s.loss != nil && !haveWritten:
		return true, nil
	case writing, uploading, s.suspended, l.idleFor(s.at) < l.grace, s.attached && l.idleFor(s.at) < minIdle:
		return false, nil
	case s.attached:
		return true, idleLeftover{l.grace}
	}
	return true, nil
}

// idleFor returns how long the leftovers have run without a write.
func (l *leftovers) idleFor(at time.Time) time.Duration { return at.Sub(later(l.wrote, l.awake)) }

// extended reports whether the leftovers have written after their first grace period.
func (l *leftovers) extended() bool { return l.wrote.After(l.since.Add(l.grace)) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (j *job) beginLingering(ctx context.Context) {
	j.state = lingering
	j.leftovers = newLeftovers(j.Options, j.started, time.Now())
	j.leftovers.failed = j.code != 0
	j.Log.DebugContext(ctx, "the command has ended", "exit", j.code)
}

// hurry handles a signal that tells us to end. The first may be the one that has ended the command.
func (j *job) hurry(ctx context.Context) {
	j.leftovers.ask(time.Now())
	if j.leftovers.asked == 1 && !j.suspended {
		j.Log.WarnContext(ctx, "waiting for the processes that the command left: repeat the signal to end the wait", "grace", j.Grace)
	}
}

// linger checks the leftovers once, and reports whether the job is over.
func (j *job) linger(ctx context.Context) bool {
	// In this order, a check sees the last write of a process that has ended, and the loss that has cancelled a write.
	s := sighting{at: time.Now(), suspended: j.suspended}
	s.remains = j.process.left()
	s.Writes = j.Writes()
	s.loss = context.Cause(j.Owning)
	killEach(s.sleeps)

	over, cause := j.leftovers.isOver(s)
	stalled := s.Uploading && !s.Busy && s.loss == nil && j.leftovers.idleFor(s.at) >= j.Grace
	switch {
	case !over:
		j.explainWait(ctx, stalled)
	case cause != nil:
		if stalled {
			cause = fmt.Errorf("%w; a multipart upload was still open: %s", cause, abandonedCure)
		}
		if names := j.process.names(); names != "" && s.loss == nil {
			cause = fmt.Errorf("%w; the command has left %s", cause, names)
		}
		j.stop(ctx, cause)
		return false
	case s.alive && j.suspended:
		j.killSuspended(ctx)
	}
	return over
}

// killEach sends KILL, since a process may have inherited an ignored TERM.
func killEach(pids []int) {
	for _, pid := range pids {
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill() // it may have ended
			_ = p.Release()
		}
	}
}

// explainWait says why the wait outlasts the first grace period, once for each reason. stalled means that an
// upload is open, and nothing is being written.
func (j *job) explainWait(ctx context.Context, stalled bool) {
	l := &j.leftovers
	var reason string
	switch {
	case l.explainedUpload:
		return
	case stalled:
		l.explainedUpload = true
		reason = "waiting for a multipart upload that is still open: " + abandonedCure
	case l.extended() && !l.explainedWrites:
		l.explainedWrites = true
		reason = "waiting for a background process that is still writing: if it never finishes, let the command end it"
	default:
		return
	}
	j.Log.WarnContext(ctx, reason, "processes", j.process.names(), "limit", time.Until(l.limit).Round(time.Second))
}
