package scope_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// repairSteps is how often a repair changes the counter or the fence.
const repairSteps = 4

// A steppedRepair is a repair that pauses before each change of the counter or the fence.
type steppedRepair struct {
	next func() (struct{}, bool)
	// interrupt makes the next change fail.
	interrupt func()
	done      int
	err       error
}

func (f *sharedFixture) beginRepair() *steppedRepair {
	r := new(steppedRepair)
	r.next, r.interrupt = iter.Pull(func(yield func(struct{}) bool) {
		pause := func() error {
			if !yield(struct{}{}) {
				return engine.ErrDenied
			}
			return nil
		}
		base := *f.fixture
		base.Issuer = pausedCounter{f.local, pause}
		base.wrap = func(s engine.Store) engine.Store { return pausedFence{s, engine.ScopeFenceKey("", f.made.Name), pause} }
		paused := *f
		paused.fixture = &base
		plan, _ := paused.admin().PlanRepair(f.Context(), f.made.Name, scope.RepairOptions{})
		r.err = plan.Apply(f.Context())
	})
	r.next()
	return r
}

// runTo lets the repair go on until it has made that many changes.
func (r *steppedRepair) runTo(steps int) {
	for ; r.done < steps; r.done++ {
		r.next()
	}
}

type pausedCounter struct {
	*localstack.Local
	pause func() error
}

func (c pausedCounter) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	if !o.DryRun {
		if err := c.pause(); err != nil {
			return issuer.Reconciled{}, err
		}
	}
	return c.Local.Reconcile(ctx, scope, o)
}

type pausedFence struct {
	engine.Store
	key   string
	pause func() error
}

func (s pausedFence) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if key == s.key {
		if err := s.pause(); err != nil {
			return engine.PutResult{}, err
		}
	}
	return s.Store.Put(ctx, key, req)
}

// inSharedTable runs test for a new scope that records events.
func inSharedTable(t *testing.T, name string, test func(f *sharedFixture)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		inFixture(t, func(base *fixture) {
			f := &sharedFixture{fixture: base, given: "uploads", owns: twoBuckets[:1]}
			f.is(f.init(f.setup()), nil)
			test(f)
		})
	})
}

// warmWorker returns a worker that has just read the fence.
func (f *sharedFixture) warmWorker() *worker.Worker {
	w := worker.New(front.Guard(f.guard()), f.local, f.made.Name, &worker.Options{Logger: slog.New(slog.DiscardHandler)})
	_, err := w.Begin(f.Context(), "warm up")
	f.is(err, nil)
	return w
}

// fifo delivers a batch of one group, in which each message writes its id to in/group, and then calls after.
func (f *sharedFixture) fifo(w *worker.Worker, after func(id string), ids ...string) error {
	var batch events.SQSEvent
	for _, id := range ids {
		batch.Records = append(batch.Records, events.SQSMessage{MessageId: id, EventSourceARN: "q.fifo"})
	}
	_, err := w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
		_, err := job.Put(ctx, "in/group", engine.Bytes([]byte(m.MessageId)), nil)
		after(m.MessageId)
		return err
	})(f.Context(), batch)
	return err
}

// deliversSingly delivers each message in a batch of its own, after which the last one must have won.
func (f *sharedFixture) deliversSingly(ids ...string) {
	f.Helper()
	for _, id := range ids {
		f.is(f.fifo(f.warmWorker(), func(string) {}, id), nil)
	}
	_, r, err := f.guard().Get(f.Context(), "in/group", nil)
	f.is(err, nil)
	defer r.Close()
	got, err := io.ReadAll(r)
	if want := ids[len(ids)-1]; err != nil || string(got) != want {
		f.Errorf("the group's key holds %q, want %q: %v", got, want, err)
	}
}

func TestFIFOBatchBetweenTheStepsOfARepair(t *testing.T) {
	t.Parallel()
	for first := range repairSteps + 1 {
		for second := first; second <= repairSteps; second++ {
			for _, interrupted := range []bool{false, true} {
				name := fmt.Sprintf("messages after steps %d and %d, interrupted=%v", first, second, interrupted)
				inSharedTable(t, name, func(f *sharedFixture) {
					w := f.warmWorker()
					repair := f.beginRepair()
					repair.runTo(first)
					_ = f.fifo(w, func(string) { repair.runTo(second) }, "v1", "v2", "v3") // it is redelivered in any case

					if !interrupted {
						repair.runTo(repairSteps)
					}
					repair.interrupt()
					if repair.done < repairSteps {
						f.is(repair.err, engine.ErrDenied)
						f.admin().repair(f.made.Name, scope.RepairOptions{})
					} else {
						f.is(repair.err, nil)
					}
					time.Sleep(time.Hour)
					f.deliversSingly("v1", "v2", "v3")
				})
			}
		}
	}
}

// A repair that has only raised the counter leaves a gap, under a floor that still admits every token.
func TestStalledFIFOBatchDuringAnInterruptedRepair(t *testing.T) {
	t.Parallel()
	inSharedTable(t, "after the counter", func(f *sharedFixture) {
		repair := f.beginRepair()
		f.is(f.fifo(f.warmWorker(), func(id string) {
			if id == "v1" {
				repair.runTo(1)
				repair.interrupt()
				f.is(f.fifo(f.warmWorker(), func(string) {}, "v1", "v2"), nil)
				f.deliversSingly("v3")
			}
		}, "v1", "v2"), nil)
		f.deliversSingly("v3")
	})
}

// Workers take tokens even while they are stopped, so they may use up the numbers that a paused repair meant to skip.
func TestFIFOBatchAtTheFloorOfAPausedRepair(t *testing.T) {
	t.Parallel()
	inSharedTable(t, "no gap", func(f *sharedFixture) {
		w := f.warmWorker()
		repair := f.beginRepair()
		repair.runTo(2)
		_, last, err := f.local.Peek(f.Context(), f.made.Name)
		f.is(err, nil)
		_, err = f.local.Reconcile(f.Context(), f.made.Name, issuer.ReconcileOptions{AtLeast: last + 2*rules.RepairGap - 2})
		f.is(err, nil)
		f.is(f.fifo(w, func(string) {}, "v1", "v2"), engine.ErrFenceLost)

		repair.runTo(repairSteps)
		f.is(repair.err, nil)
		time.Sleep(time.Hour)
		f.deliversSingly("v1", "v2")
	})
}
