package binding

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

// A delivery is one call of the program's handler.
type delivery struct {
	*invocation
	// job is the one that the handler got, or its last fresh one.
	job *worker.Job
	// results has the error of each write so far, by its index.
	results []error
	// attempts has the updates that wait for the program's function, by the stamps of their attempts.
	attempts map[string]*pausedWrite
}

// runJob tells the program to call its handler for a record, and makes the handler's writes until that returns.
func (in *invocation) runJob(ctx context.Context, job *worker.Job, record reply) error {
	record["millis"] = timeLeft(ctx).Milliseconds()
	record["stamp"] = job.Stamp()
	record["queued"] = in.queued
	in.respond(record, nil)
	d := &delivery{invocation: in, job: job, attempts: make(map[string]*pausedWrite)}
	defer func() {
		for _, w := range d.attempts {
			w.stop()
		}
	}()
	for {
		resumed := time.Now()
		r, ok := in.next(d.isCurrent)
		in.budget.current += time.Since(resumed)
		if !ok {
			return errEnded
		}
		switch r.Op {
		case "put", "delete", "update":
			d.advance(d.begin(ctx, r))
		case "change", "abandon":
			d.resume(r)
		case "fresh":
			d.fresh(ctx)
		case "end":
			return d.end(ctx, r)
		default:
			return fmt.Errorf("unexpected request %q", r.Op)
		}
	}
}

func (d *delivery) isCurrent(stamp string) bool {
	return stamp == d.job.Stamp() || d.attempts[stamp] != nil
}

func (d *delivery) fresh(ctx context.Context) {
	ctx, cancel := d.budget.step(ctx, 0)
	defer cancel()
	job, err := d.job.Fresh(ctx)
	if err == nil {
		d.job = job
	}
	d.respond(reply{"stamp": d.job.Stamp()}, err)
}

// end returns the error of the handler, whose last request is r.
func (d *delivery) end(ctx context.Context, r request) error {
	if r.Budgeted {
		d.budget.noteBudgeted(ctx)
	}
	if r.Error != "" {
		return errors.New(r.Error)
	}
	for _, index := range r.Accepted {
		d.job.Accept(d.results[index])
	}
	return nil
}

// A pausedWrite is a write that runs as a coroutine. An update pauses whenever it needs the program's function, so that
// the session can serve the program's other threads, and that function itself.
type pausedWrite struct {
	index int
	// run continues the write until it has an attempt for the program, or has ended. stop abandons it.
	run  func() (attempt, bool)
	stop func()
	// content is what the program has made of the last attempt.
	content []byte
	outcome guard.Outcome
}

// An attempt is one read of an update. old is nil if there is no object.
type attempt struct {
	stamp string
	old   []byte
}

var errAbandoned = errors.New("the function of the update has given no content")

// begin returns the write that r asks for, which has not run yet.
func (d *delivery) begin(ctx context.Context, r request) *pausedWrite {
	w := &pausedWrite{index: len(d.results)}
	d.results = append(d.results, nil)
	w.run, w.stop = iter.Pull(func(yield func(attempt) bool) {
		change := func(old []byte, stamp string) ([]byte, error) {
			if !yield(attempt{stamp, old}) {
				return nil, errAbandoned
			}
			return w.content, nil
		}
		err := d.budget.limitPut(ctx, w.index, func(ctx context.Context) error {
			res, err := d.write(ctx, d.job, r, change)
			w.outcome = res.Outcome
			return err
		})
		d.results[w.index] = err // other writes may have moved the slice
	})
	return w
}

// advance runs w, and replies with its next attempt or its result.
func (d *delivery) advance(w *pausedWrite) {
	a, paused := w.run()
	if !paused {
		d.respond(reply{"outcome": w.outcome, "write": w.index}, d.results[w.index])
		return
	}
	d.attempts[a.stamp] = w
	line := reply{"attempt": a.stamp}
	if a.old != nil {
		line["body"] = a.old
	}
	d.respond(line, nil)
}

// resume continues or abandons the attempt that r is for.
func (d *delivery) resume(r request) {
	w := d.attempts[r.Job]
	delete(d.attempts, r.Job)
	if r.Op == "abandon" {
		w.stop()
		d.respond(reply{"write": w.index}, nil)
		return
	}
	w.content = r.body
	d.advance(w)
}
