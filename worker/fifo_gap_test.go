package worker_test

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// An orderedSource delivers a batch of events that must stay in order. Their ids are digits.
type orderedSource func(ctx context.Context, w *worker.Worker, ids string, handle func(*worker.Job, string) error) error

func fifoBatch(ids string) (e events.SQSEvent) {
	for _, id := range ids {
		e.Records = append(e.Records, events.SQSMessage{MessageId: string(id), EventSourceARN: "q.fifo"})
	}
	return e
}

var orderedSources = map[string]orderedSource{
	"SQS": func(ctx context.Context, w *worker.Worker, ids string, handle func(*worker.Job, string) error) error {
		_, err := w.SQS(func(_ context.Context, j *worker.Job, m events.SQSMessage) error { return handle(j, m.MessageId) })(ctx, fifoBatch(ids))
		return err
	},
	"SQSEach": func(ctx context.Context, w *worker.Worker, ids string, handle func(*worker.Job, string) error) error {
		_, err := w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
			j, err := w.Begin(ctx, m.MessageId)
			if err != nil {
				return err
			}
			return handle(j, m.MessageId)
		})(ctx, fifoBatch(ids))
		return err
	},
	"Kinesis": func(ctx context.Context, w *worker.Worker, ids string, handle func(*worker.Job, string) error) error {
		var e events.KinesisEvent
		for _, id := range ids {
			e.Records = append(e.Records, events.KinesisEventRecord{
				EventID: "shardId-1:" + string(id), EventSourceArn: "arn:stream",
				Kinesis: events.KinesisRecord{PartitionKey: "p", SequenceNumber: string(id)},
			})
		}
		_, err := w.Kinesis(func(_ context.Context, j *worker.Job, r events.KinesisEventRecord) error {
			return handle(j, r.Kinesis.SequenceNumber)
		})(ctx, e)
		return err
	},
}

// A gapFixture has a scope in which each event writes its id to one key.
type gapFixture struct {
	*testing.T
	g      *engine.Guard
	l      *localstack.Local
	source orderedSource
}

func withEachOrderedSource(t *testing.T, test func(f gapFixture)) {
	for name, source := range orderedSources {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, g, l := open(t)
				test(gapFixture{t, g, l, source})
			})
		})
	}
}

func (f gapFixture) process() *worker.Worker {
	return newWorker(engine.New(front.Unseal(f.l.Store("bucket")), nil), f.l, "scope", quiet)
}

// deliver calls afterFirst, unless that is nil, when the event 1 has written.
func (f gapFixture) deliver(w *worker.Worker, ids string, afterFirst func()) error {
	return f.source(f.Context(), w, ids, func(j *worker.Job, id string) error {
		_, err := j.Put(f.Context(), "k", engine.Bytes([]byte(id)), nil)
		if id == "1" && afterFirst != nil {
			afterFirst()
		}
		return err
	})
}

// skip advances the counter by a million numbers or more, and returns the new one.
func (f gapFixture) skip(ctx context.Context) (int64, error) {
	_, last, err := f.l.Peek(ctx, "scope")
	check(f.T, err)
	r, err := f.l.Reconcile(ctx, "scope", issuer.ReconcileOptions{AtLeast: (last/rules.RepairGap + 2) * rules.RepairGap})
	return r.After.Number, err
}

func (f gapFixture) passesAMillion() {
	_, err := f.skip(f.Context())
	check(f.T, err)
}

func (f gapFixture) repair() {
	tok, err := f.g.Issue(f.Context(), f.l, "scope")
	check(f.T, err)
	fence, err := f.g.RepairWorkers(f.Context(), tok, engine.WorkersRepair{RaiseCounter: f.skip})
	check(f.T, err)
	time.Sleep(time.Until(fence.Quiet) + time.Second)
}

func (f gapFixture) holds(want string) {
	f.Helper()
	if got := read(f.T, f.g, "k"); got != want {
		f.Errorf("the key holds the output of event %s, want %s", got, want)
	}
}

func TestStalledBatchAfterAMillionTokens(t *testing.T) {
	withEachOrderedSource(t, func(f gapFixture) {
		check(f.T, f.deliver(f.process(), "12", func() {
			f.passesAMillion()
			check(f.T, f.deliver(f.process(), "12", nil))
			check(f.T, f.deliver(f.process(), "3", nil))
		}))
		f.holds("3")
	})
}

func TestRedeliveryOfABatchAcrossARepair(t *testing.T) {
	withEachOrderedSource(t, func(f gapFixture) {
		_ = f.deliver(f.process(), "12", f.repair) // only a stream's succeeds
		check(f.T, f.deliver(f.process(), "1", nil))
		check(f.T, f.deliver(f.process(), "2", nil))
		f.holds("2")
	})
}

// A worker that has not seen the repair finds its first write applied, so only the second event can show the repair.
func TestStalledBatchAcrossARepair(t *testing.T) {
	withEachOrderedSource(t, func(f gapFixture) {
		warm := f.process()
		check(f.T, f.deliver(warm, "1", nil))
		_ = f.deliver(f.process(), "12", func() { // it may fail, since its events are done
			f.repair()
			if err := f.deliver(warm, "12", nil); err != nil {
				failsWith(f.T, err, engine.ErrStale, "a retry takes a new one")
				check(f.T, f.deliver(warm, "12", nil))
			}
			check(f.T, f.deliver(warm, "3", nil))
		})
		f.holds("3")
	})
}

// An unreadableFence denies the reads of the scope's fence while denied is set.
type unreadableFence struct {
	engine.Store
	denied atomic.Bool
}

func (s *unreadableFence) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if s.denied.Load() && key == engine.ScopeFenceKey("", "scope") {
		return engine.Object{}, nil, engine.ErrDenied
	}
	return s.Store.Get(ctx, key, o)
}

// If the second event lost its token, it would supersede the third.
func TestUnreadableFenceAfterAMillionTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, g, l := open(t)
		f := gapFixture{t, g, l, orderedSources["SQS"]}
		check(t, f.deliver(f.process(), "123", f.passesAMillion))

		store := &unreadableFence{Store: g.Store()}
		err := f.deliver(newWorker(engine.New(store, nil), l, "scope", quiet), "123", func() { store.denied.Store(true) })
		if !errors.Is(err, engine.ErrDenied) {
			t.Errorf("without a read of the fence: %v", err)
		}
		check(t, f.deliver(f.process(), "123", nil))
		f.holds("3")
	})
}
