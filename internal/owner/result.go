package owner

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// ResultOf returns the result of a run that has ended with err, which may be nil. exit is its exit code, if it has one.
func ResultOf(err error, exit int) engine.RunResult {
	switch {
	case err == nil:
		return engine.RunResult{Outcome: engine.RunSucceeded}
	case errors.Is(err, engine.ErrStale), errors.Is(err, engine.ErrReplaced):
		return engine.RunResult{Outcome: engine.RunReplaced, Exit: exit}
	}
	return engine.RunResult{Outcome: engine.RunFailed, Exit: exit}
}

// A Result collects how a run has ended, and records that while the run releases its scope. It is safe for concurrent
// use. An owner that is no run has a nil Result, which records nothing.
type Result struct {
	recorder *engine.RunRecorder
	log      *slog.Logger
	reported atomic.Pointer[engine.RunResult]
	begun    atomic.Bool
	done     chan struct{}
}

func (s *Scope) newResult(recorder *engine.RunRecorder) *Result {
	return &Result{recorder: recorder, log: s.Site.Options.Logger, done: make(chan struct{})}
}

// beginRun makes the owner's claim the start of a run, if it was asked to. The scope of one file records no runs: a
// job may use millions of them.
func (o *Owner) beginRun() {
	s := o.scope
	if o.opts.Run && s.Exclusive() && !o.ownsFile() && !o.opts.Claim.DryRun {
		o.Result = s.newResult(engine.NewRunRecorder(s.Name))
		o.Result.recorder.Resumable = o.opts.Resumable
		o.Result.watch(o.Guard)
	}
}

// ownsFile reports whether the scope was given as that of one file.
func (o *Owner) ownsFile() bool {
	return o.scope.prefix.file || o.opts.Writes+"/" == o.scope.URL
}

// ResumeRun returns the Result of a process that continues a run with its token. It replaces the result of the earlier
// process, if that was a run with [Options.Resumable].
func (s *Scope) ResumeRun(g *engine.Guard, tok engine.Token) (*Result, error) {
	if engine.OfWorkers(tok) {
		return nil, nil
	}
	recorder, err := g.ResumedRun(tok)
	if err != nil {
		return nil, err
	}
	return s.newResult(recorder), nil
}

// watch is called with each Guard that may claim the scope.
func (r *Result) watch(g *engine.Guard) {
	if r != nil && g != nil {
		r.recorder.Watch(g)
	}
}

// Report sets the result, unless one has been reported before.
func (r *Result) Report(result engine.RunResult) {
	if r != nil {
		r.reported.CompareAndSwap(nil, &result)
	}
}

// RecordDuring returns the error of release, and concurrently records the result, once. Without a report, the result
// is unknown. A failure to record it is only a warning, since the run's work is unaffected.
func (r *Result) RecordDuring(ctx context.Context, release func() error) error {
	if r == nil {
		return release()
	}
	if r.begun.Swap(true) {
		defer func() { <-r.done }()
		return release()
	}
	defer close(r.done)
	r.Report(engine.RunResult{Outcome: engine.RunUnknown})
	result := *r.reported.Load()
	recorded := make(chan error, 1)
	go func() { recorded <- r.recorder.End(ctx, result) }()
	releaseErr := release()
	outlasted := len(recorded) > 0 && releaseErr == nil
	err := <-recorded
	if outlasted && site.MayPass(err) { // the release has waited for the end of an outage
		err = r.recorder.End(ctx, result)
	}
	if err != nil {
		r.log.WarnContext(ctx, "the result of this run was not recorded, so status can't show it", "error", err)
	}
	return releaseErr
}
