package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// fifo delivers one batch of a FIFO group, in which each message writes its id to out/group. It calls then after each write.
func (a workersAdmin) fifo(w *s3fence.Worker, then func(id string), ids ...string) error {
	var batch events.SQSEvent
	for _, id := range ids {
		batch.Records = append(batch.Records, events.SQSMessage{MessageId: id, Attributes: map[string]string{"SequenceNumber": "1", "MessageGroupId": "g"}})
	}
	_, err := w.SQS(func(_ context.Context, job *s3fence.Job, m events.SQSMessage) error {
		_, err := a.write(job, "out/group", m.MessageId)
		then(m.MessageId)
		return err
	})(a.Context(), batch)
	return err
}

func (a workersAdmin) repairs() {
	a.run(0, "", reconcileWorkers)
	time.Sleep(workersWait + waitMargin)
}

func TestFIFOOrderSurvivesARepair(t *testing.T) {
	t.Parallel()
	nothing := func(string) {}
	withWorkersAdmin(t, "a warm worker gets new messages", func(a workersAdmin) {
		warm, _ := a.used()
		a.repairs()
		a.check(a.fifo(warm, nothing, "v1", "v2"))
		for _, w := range []*s3fence.Worker{warm, a.worker()} {
			a.check(a.fifo(w, nothing, "v1"))
			a.holds("out/group", "v2")
		}
	})
	for name, redelivered := range map[string][][]string{"one batch": {{"v1", "v2", "v3"}}, "three batches": {{"v1"}, {"v2"}, {"v3"}}} {
		redeliver := func(a workersAdmin) {
			for _, batch := range redelivered {
				a.check(a.fifo(a.worker(), nothing, batch...))
			}
			a.holds("out/group", "v3")
		}
		withWorkersAdmin(t, "a warm worker gets a message that was applied/"+name, func(a workersAdmin) {
			warm, _ := a.used()
			a.check(a.fifo(warm, nothing, "v1"))
			a.repairs()
			if err := a.fifo(warm, nothing, "v1", "v2", "v3"); !errors.Is(err, guard.ErrStale) {
				a.Fatalf("the batch with a token from before the repair: %v", err)
			}
			redeliver(a)
		})
		// In the first second, the worker still relies on its read of the fence, so its writes would succeed.
		for _, pause := range []time.Duration{0, time.Minute} {
			withWorkersAdmin(t, fmt.Sprint("the repair falls between two messages/", name, "/", pause), func(a workersAdmin) {
				warm, _ := a.used()
				err := a.fifo(warm, func(id string) {
					if id == "v1" {
						a.run(0, "", reconcileWorkers)
						time.Sleep(pause)
					}
				}, "v1", "v2", "v3")
				if !errors.Is(err, guard.ErrStale) {
					a.Fatalf("the batch during the repair: %v", err)
				}
				time.Sleep(workersWait + waitMargin)
				redeliver(a)
			})
		}
	}
}

func TestWorkerRemembersARollback(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]func(a workersAdmin, job *s3fence.Job) error{
		"put": func(a workersAdmin, job *s3fence.Job) error {
			_, err := a.write(job, "out/k", "next")
			return err
		},
		"update": func(a workersAdmin, job *s3fence.Job) error {
			_, err := job.Update(a.Context(), "out/k", func(old []byte) ([]byte, error) { return old, nil }, nil)
			return err
		},
	} {
		withWorkersAdmin(t, name, func(a workersAdmin) {
			warm, _ := a.used()
			for n := range 3 {
				a.handles(warm, fmt.Sprint("before ", n), "out/k", "old")
			}
			rollBack(a)
			refused := func(err error) {
				a.Helper()
				if !errors.Is(err, guard.ErrIssuerRefuses) || !strings.Contains(err.Error(), "rolled back") {
					a.Fatalf("got %v, want the refusal of a rollback", err)
				}
			}
			refused(notice(a, a.begin(warm, "next")))
			for n := range 20 { // other processes advance the counter past every key's number
				a.begin(a.worker(), fmt.Sprint("elsewhere ", n))
				refused(a.deliver(warm, fmt.Sprint("after ", n), "out/new", "new"))
			}
			a.repairs()
			a.handles(warm, "next", "out/k", "next")
		})
	}
}

// A slowLocal takes 20 seconds for each put of out/slow.
type slowLocal struct{ *localstack.Local }

func (l slowLocal) Store(bucket string) guard.Store {
	return front.Seal(slowPuts{front.Unseal(l.Local.Store(bucket))})
}

type slowPuts struct{ engine.Store }

func (s slowPuts) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if key == "out/slow" {
		if err := pool.Sleep(ctx, 20*time.Second); err != nil {
			return engine.PutResult{}, err
		}
	}
	return s.Store.Put(ctx, key, req)
}

func TestRequestOutlastsTheShareOfItsMessage(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "standard queue", func(a workersAdmin) {
		warm, _ := a.used()
		w, err := s3fence.NewWorker(nil, workersURL, &s3fence.WorkerOptions{Embedded: slowLocal{a.local}, Logger: slog.New(slog.DiscardHandler)})
		a.check(err)
		ctx, cancel := context.WithTimeout(a.Context(), 30*time.Second)
		defer cancel()
		_, err = w.SQS(func(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
			_, err := job.Put(ctx, "out/"+m.MessageId, s3fence.Bytes([]byte("text")), nil)
			return err
		})(ctx, events.SQSEvent{Records: []events.SQSMessage{{MessageId: "slow"}, {MessageId: "fast"}}})
		a.check(err)
		a.holds("out/fast", "text")
		a.handles(warm, "delete the slow output", "out/slow", noObject)
	})
}
