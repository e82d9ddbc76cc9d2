package worker_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

const tenMessages = "a0 a1 a2 a3 a4 a5 a6 a7 a8 a9"

// batchOf returns messages with these ids. The first letter of each is its group.
func batchOf(queue, ids string) (e events.SQSEvent) {
	for id := range strings.FieldsSeq(ids) {
		e.Records = append(e.Records, events.SQSMessage{MessageId: id, Body: id, EventSourceARN: queue, Attributes: map[string]string{"MessageGroupId": id[:1]}})
	}
	return e
}

func atOnce(n int) *worker.Options { return &worker.Options{Logger: quiet.Logger, Concurrency: n} }

// reportedAsFailed delivers a batch, and returns the ids that must be delivered again.
func reportedAsFailed(t *testing.T, handler func(context.Context, events.SQSEvent) (events.SQSEventResponse, error), e events.SQSEvent) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour+time.Second)
	defer cancel()
	answer, err := handler(ctx, e)
	if (err != nil) != (len(answer.BatchItemFailures) > 0) {
		t.Fatalf("reported %v, %v", answer.BatchItemFailures, err)
	}
	var ids []string
	for _, f := range answer.BatchItemFailures {
		ids = append(ids, f.ItemIdentifier)
	}
	return strings.Join(ids, " ")
}

// Each message takes a second. One with ! fails, one with ? hangs, and one with . ends its goroutine.
func TestConcurrencyDividesABatch(t *testing.T) {
	for _, c := range []struct {
		queue, ids  string
		concurrency int
		seconds     float64
		failed      string
	}{
		{"q", tenMessages, -1, 10, ""},
		{"q", tenMessages, 0, 10, ""},
		{"q", tenMessages, 3, 4, ""},
		{"q", tenMessages, math.MaxInt, 1, ""},
		{"q", "", 10, 0, ""},
		{"q", "a1 a2! a3! a4", 2, 2, "a2! a3!"},
		{"q", "a1? a2 a3", 2, 1801, "a1?"},
		{"q", "a1? a2 a3", 3, 3600, "a1?"},
		{"q", "a1. a2 a3", 2, 1, "a1. a3"},
		{"q.fifo", tenMessages, 10, 10, ""},
		{"q.fifo", "a1 b1 a2! b2 a3 b3", 10, 3, "a2! a3"},
		{"q.fifo", "a1! b1 c1 b2", 2, 2, "a1!"},
		{"q.fifo", "a1! b1", 1, 2, "a1!"},
		{"q.fifo", "a1! b1 a2 c1 b2! c2 b3 a3", 0, 5, "a1! a2 b2! b3 a3"},
		{"q.fifo", "a1! b1 a2 c1 b2! c2 b3 a3", 2, 3, "a1! a2 b2! b3 a3"},
		{"q.fifo", "a1 b1? c1 a2", 1, 3600, "b1? c1 a2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			handler := newWorker(nil, nil, "scope", atOnce(c.concurrency)).SQSEach(func(ctx context.Context, m events.SQSMessage) error {
				time.Sleep(time.Second)
				switch m.Body[2:] {
				case "!":
					return errHandler
				case "?":
					<-ctx.Done()
				case ".":
					runtime.Goexit()
				}
				return ctx.Err()
			})
			began := time.Now()
			failed := reportedAsFailed(t, handler, batchOf(c.queue, c.ids))
			if took := time.Since(began); failed != c.failed || took.Seconds() != c.seconds {
				t.Errorf("%+v: %q failed after %s by the test's clock", c, failed, took)
			}
		})
	}
}

func TestConcurrencyRaisesAPanicAfterTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var ended atomic.Int64
		defer func() {
			if value := recover(); value != errHandler || ended.Load() != 2 || !strings.Contains(log.String(), "sqs_batch_test.go") {
				t.Errorf("the panic %v, after %d messages, with the log %q", value, ended.Load(), &log)
			}
		}()
		w := newWorker(nil, nil, "scope", &worker.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Concurrency: 3})
		reportedAsFailed(t, w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
			if m.Body[0] == 'p' {
				panic(errHandler)
			}
			time.Sleep(time.Second)
			ended.Add(1)
			return ctx.Err()
		}), batchOf("q", "a1 p1 p2 a2"))
	})
}

// Three groups write a key each, and all add to one object. Then the whole batch is delivered again.
func writeSideBySide(t *testing.T, g *engine.Guard, iss engine.EventIssuer) {
	var allBegun sync.WaitGroup
	handler := newWorker(g, iss, "scope", &worker.Options{Concurrency: 10}).SQS(func(ctx context.Context, j *worker.Job, m events.SQSMessage) error {
		if m.Body[1] == '1' {
			allBegun.Done()
			allBegun.Wait()
		}
		if _, err := j.Put(ctx, m.Body[:1], engine.Bytes([]byte(m.Body)), nil); err != nil {
			return err
		}
		_, err := j.Update(ctx, "all", func(old []byte) ([]byte, error) { return fmt.Appendln(old, m.Body), nil }, nil)
		return err
	})
	for delivery := 1; delivery <= 2; delivery++ {
		allBegun.Add(3)
		failed := reportedAsFailed(t, handler, batchOf("q.fifo", "a1 a2 b1 c1 b2 a3"))
		last := read(t, g, "a")[:2] + read(t, g, "b")[:2] + read(t, g, "c")[:2]
		if lines := strings.Count(read(t, g, "all"), "\n"); failed != "" || last != "a3b2c1" || lines != 6*delivery {
			t.Errorf("delivery %d: %q failed, the keys hold %s, and there are %d lines", delivery, failed, last, lines)
		}
	}
}

func TestConcurrencyWrites(t *testing.T) {
	t.Parallel()
	_, g, l := open(t)
	writeSideBySide(t, g, l)
}

func TestServersConcurrency(t *testing.T) {
	t.Parallel()
	b := newVersionedBucket(t)
	writeSideBySide(t, ordinaryGuard(b.Store), b.issuer)
}

// One of five messages is throttled for good. A batch of slow messages may still use all of its time.
func TestOneMessageLeavesTimeForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := open(t)
		for _, tt := range []struct {
			arn, want string
			takes     []string
		}{
			{"arn:q", "{[{id-1h}]}", []string{"1h", "1s", "2s", "3s", "4s"}},
			{"arn:q", "{[{id-1h} {id-2h}]}", []string{"1s", "1h", "2h", "2s", "3s"}},
			{"arn:q", "{[]}", []string{"19s", "19s", "19s"}},
			{"arn:q", "{[]}", []string{"58s"}},
			{"arn:q.fifo", "{[]}", []string{"50s", "1s"}},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			resp, _ := w.SQS(func(ctx context.Context, _ *worker.Job, m events.SQSMessage) error {
				takes, _ := time.ParseDuration(m.Body)
				select {
				case <-time.After(takes):
				case <-ctx.Done():
				}
				return ctx.Err()
			})(ctx, sqsBatch(tt.arn, tt.takes...))
			if got := fmt.Sprint(resp); got != tt.want || ctx.Err() != nil {
				t.Errorf("%s: %s failed, and the invocation was: %v", tt.takes, got, ctx.Err())
			}
			cancel()
		}
	})
}
