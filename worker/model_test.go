package worker_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/worker"
)

var historiesFlag = flag.Int("worker.histories", 50, "how many seeded histories each handler gets")

// historyEvents are the ids and bodies of the messages of a history, in the order in which they are sent.
var historyEvents = []string{"A", "B", "C", "D", "E", "F"}

const visibilityTimeout = 30 * time.Second

// Twins are a handler under the guard, and the same handler without it.
type twins struct {
	name    string
	guarded func(context.Context, *worker.Job, events.SQSMessage) error
	plain   func(ctx context.Context, event string) error
	// right reports whether the bucket ends as it should, as far as one event is concerned.
	right func(b *memoryBucket, event string) bool
	// The guarded handler must end every history right: if deliveries take turns, and if they overlap.
	rightInTurns, rightInOverlaps bool
	// needsGuard requires the unguarded twin to end some history wrong under every schedule.
	needsGuard bool
}

var unconditional engine.Condition

var allTwins = []twins{
	{
		name: "adds to a set", guarded: addToSet, rightInTurns: true, rightInOverlaps: true,
		plain: func(ctx context.Context, event string) error {
			for {
				old := invocationOf(ctx).bucket.object("seen.json")
				c := engine.IfMatch(old.ETag)
				if old.ETag == "" {
					c = engine.IfAbsent()
				}
				err := plainPut(ctx, "seen.json", fmt.Sprintf("%s%q", old.body, event), c)
				if !errors.Is(err, engine.ErrPreconditionFailed) {
					return err
				}
			}
		},
		right: func(b *memoryBucket, event string) bool { return strings.Contains(b.text("seen.json"), `"`+event+`"`) },
	},
	{
		name: "writes a row and the index", guarded: writeIndex, rightInTurns: true, rightInOverlaps: true,
		plain: func(ctx context.Context, event string) error {
			err := plainPut(ctx, "rows/"+event, event, unconditional)
			rows, _ := listRows(ctx)
			return errors.Join(err, plainPut(ctx, "index.txt", rows, unconditional))
		},
		right: func(b *memoryBucket, event string) bool { return strings.Contains(b.text("index.txt"), "rows/"+event) },
	},
	{
		name: "publishes a file and its checksum", guarded: publishExport, rightInTurns: true, rightInOverlaps: true,
		plain: plainExport, right: checksumAgrees,
	},
	{
		name: "puts a file and its checksum", rightInTurns: true,
		guarded: func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
			job, err := job.Fresh(ctx)
			if err != nil {
				return err
			}
			data := render(m.Body)
			if _, err := job.Put(ctx, "data.csv", engine.Bytes(data), nil); err != nil {
				return err
			}
			_, err = job.Put(ctx, "data.sha256", engine.Bytes(fmt.Appendf(nil, "%x", sha256.Sum256(data))), nil)
			return err
		},
		plain: plainExport, right: checksumAgrees,
	},
	{
		name: "writes its status", guarded: writeStatus, rightInTurns: true,
		plain: func(ctx context.Context, event string) error {
			status := func(text string) error { return plainPut(ctx, "status/"+event, text, unconditional) }
			if err := errors.Join(status("RUNNING"), work(ctx)); err != nil {
				return errors.Join(err, status("FAILED"))
			}
			return status("DONE")
		},
		right: func(b *memoryBucket, event string) bool { return b.text("status/"+event) == "DONE" },
	},
	{
		// These histories deliver out of order, unlike a FIFO queue, so only the tokens order the messages.
		name: "writes what its message says", guarded: writeReport, rightInTurns: true, rightInOverlaps: true, needsGuard: true,
		plain: func(ctx context.Context, event string) error { return plainReport(ctx, fifoMessage("today", event)) },
		right: func(b *memoryBucket, _ string) bool {
			return b.text("latest/today.txt") == "made from "+b.begun[len(b.begun)-1]
		},
	},
	{
		name: "deletes its input", guarded: consumeInput, rightInTurns: true, rightInOverlaps: true,
		plain: func(ctx context.Context, event string) error {
			input, _ := readInput(ctx, event)
			return errors.Join(plainPut(ctx, "done/"+event, string(input), unconditional), deleteInput(ctx, event))
		},
		right: func(b *memoryBucket, event string) bool { return b.text("done/"+event) == event },
	},
}

func plainReport(ctx context.Context, m events.SQSMessage) error {
	return plainPut(ctx, "latest/"+m.Attributes["MessageGroupId"]+".txt", "made from "+m.Body, unconditional)
}

func plainExport(ctx context.Context, event string) error {
	data := render(event)
	return errors.Join(
		plainPut(ctx, "data.csv", string(data), unconditional),
		plainPut(ctx, "data.sha256", fmt.Sprintf("%x", sha256.Sum256(data)), unconditional))
}

// checksumAgrees reads the published set, or else the two plain keys.
func checksumAgrees(b *memoryBucket, _ string) bool {
	folder := ""
	if m, err := publish.New(front.Guard(engine.New(b, nil))).Resolve(context.Background(), "export", nil); err == nil {
		folder = strings.TrimSuffix(m.Files[0].Key("export"), "data.csv")
	}
	return b.text(folder+"data.sha256") == fmt.Sprintf("%x", sha256.Sum256([]byte(b.text(folder+"data.csv"))))
}

// A queuedMessage is one copy of a message. Its random numbers decide the faults of its deliveries, so
// both twins get the same ones.
type queuedMessage struct {
	event  string
	sent   time.Duration
	random *rand.Rand
}

// queueOf returns the messages of a history by their times. Some are there twice.
func queueOf(seed uint64) (queue []queuedMessage) {
	random := rand.New(rand.NewPCG(seed, 0))
	add := func(event string, sent time.Duration) {
		queue = append(queue, queuedMessage{event, sent, rand.New(rand.NewPCG(seed, random.Uint64()))})
	}
	for i, event := range historyEvents {
		sent := time.Duration(i) * time.Second
		add(event, sent)
		if random.IntN(4) == 0 {
			add(event, sent+time.Duration(random.Int64N(int64(10*time.Second))))
		}
	}
	slices.SortFunc(queue, func(a, b queuedMessage) int { return int((a.sent - b.sent) / time.Microsecond) })
	return queue
}

// endsRight delivers each message of a history again and again, until it is acknowledged.
func (h twins) endsRight(t *testing.T, seed uint64, guarded bool, s schedule) bool {
	b := newMemoryBucket(t)
	for _, event := range historyEvents {
		b.objects["inbox/"+event] = memoryObject{body: []byte(event)}
	}
	handle := h.plain
	if guarded {
		handle = func(ctx context.Context, event string) error {
			w := b.process(quiet)
			job, err := w.Begin(ctx, event)
			if err != nil {
				return err
			}
			return h.guarded(ctx, job, fifoMessage("today", event))
		}
	}
	deliver := func(in *invocation, event string) (acknowledged bool) {
		defer in.die()
		if in.fault == diesBeforeTheMessage {
			return false
		}
		b.noteBegin(event)
		err := handle(in.ctx, event)
		if r, ok := errors.AsType[*engine.Refusal](err); ok && r.Reason == engine.ErrLeaseHeld { // an interrupted write blocks the key
			time.Sleep(time.Until(r.PossibleFrom))
			return false
		}
		if err != nil && in.fault == kindsOfFaults {
			t.Errorf("seed %d: event %s has failed without a fault: %v", seed, event, err)
			return true
		}
		return err == nil && in.ctx.Err() == nil
	}

	var running sync.WaitGroup
	for queue := queueOf(seed); len(queue) > 0; queue = queue[1:] {
		m := queue[0]
		if s == inTurns {
			if !deliver(newInvocation(b, m.random, s), m.event) {
				queue = append(queue, m)
			}
			continue
		}
		running.Go(func() {
			var acknowledged atomic.Bool
			for time.Sleep(m.sent); !acknowledged.Load(); time.Sleep(visibilityTimeout) {
				in := newInvocation(b, m.random, s)
				running.Go(func() { acknowledged.CompareAndSwap(false, deliver(in, m.event)) })
			}
		})
	}
	running.Wait()
	return !slices.ContainsFunc(historyEvents, func(event string) bool { return !h.right(b, event) })
}

// ordinaryGuard returns a guard for a store that has passed its store test. Its waits are not random.
func ordinaryGuard(s engine.Store) *engine.Guard {
	return engine.New(s, &engine.Options{
		Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true}, nil
		},
		Backoff: func(int) time.Duration { return time.Millisecond },
	})
}

// No handler of the manual does worse than its unguarded twin under the same faults. With -v, the test
// prints the numbers of wrong endings.
func TestHistories(t *testing.T) {
	for _, h := range allTwins {
		for _, s := range []schedule{inTurns, overlapping, failingAfterPauses} {
			mustEndRight := h.rightInOverlaps || (s == inTurns && h.rightInTurns)
			t.Run(h.name+"/"+string(s), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					wrong := make(map[bool][]uint64)
					for seed := range uint64(*historiesFlag) {
						for _, guarded := range []bool{false, true} {
							if !h.endsRight(t, seed, guarded, s) {
								wrong[guarded] = append(wrong[guarded], seed)
							}
						}
					}
					plain := float64(len(wrong[false]))
					guarded := float64(len(wrong[true]))
					t.Logf("wrong endings: %.0f unguarded, %.0f guarded", plain, guarded)
					chance := 2 * math.Sqrt(plain+guarded) // two standard deviations
					if guarded > plain+chance || (mustEndRight && guarded > 0) {
						t.Errorf("these seeds end wrong under the guard: %v", wrong[true])
					}
					if h.needsGuard && plain == 0 {
						t.Error("no history ends wrong without the guard, so these histories don't test it")
					}
				})
			})
		}
	}
}

// fifoMessage returns one of the historyEvents as a message of a FIFO queue.
func fifoMessage(group, event string) events.SQSMessage {
	return events.SQSMessage{
		MessageId: event, Body: event, EventSourceARN: "arn:queue.fifo",
		Attributes: map[string]string{"MessageGroupId": group, "SequenceNumber": strconv.Itoa(slices.Index(historyEvents, event))},
	}
}

// A fifoQueue delivers each group's messages in order, and none while an earlier one is in flight.
type fifoQueue struct {
	mu          sync.Mutex
	messages    []events.SQSMessage
	hiddenUntil map[string]time.Time // by message ID
}

// receive returns up to limit messages, and hides them for the visibility timeout.
func (q *fifoQueue) receive(limit int) (batch []events.SQSMessage) {
	q.mu.Lock()
	defer q.mu.Unlock()
	blocked := make(map[string]bool)
	for _, m := range q.messages {
		group := m.Attributes["MessageGroupId"]
		if time.Now().Before(q.hiddenUntil[m.MessageId]) {
			blocked[group] = true
		}
		if !blocked[group] && len(batch) < limit {
			q.hiddenUntil[m.MessageId] = time.Now().Add(visibilityTimeout)
			batch = append(batch, m)
		}
	}
	return batch
}

// acknowledge deletes the messages of a batch that the response does not report as failed.
func (q *fifoQueue) acknowledge(batch []events.SQSMessage, response events.SQSEventResponse) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range batch {
		if !slices.Contains(response.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: m.MessageId}) {
			q.messages = slices.DeleteFunc(q.messages, func(queued events.SQSMessage) bool { return queued.MessageId == m.MessageId })
		}
	}
}

func (q *fifoQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.messages) == 0
}

// fifoEndsRight drains a queue with two groups, and reports whether each group's key holds its last message.
func fifoEndsRight(t *testing.T, seed uint64, guarded bool) bool {
	b := newMemoryBucket(t)
	reportsItems := seed%2 == 0 // the setting of both the trigger and the worker
	q := fifoQueue{hiddenUntil: make(map[string]time.Time)}
	for _, event := range historyEvents {
		for _, group := range []string{"east", "west"} {
			m := fifoMessage(group, event)
			m.MessageId += group
			q.messages = append(q.messages, m)
		}
	}
	deliver := func(in *invocation, batch []events.SQSMessage) {
		defer in.die()
		if in.fault == diesBeforeTheMessage {
			return
		}
		w := b.process(&worker.Options{Logger: quiet.Logger, ReportBatchItemFailures: reportsItems})
		handler := w.SQSEach(plainReport)
		if guarded {
			handler = w.SQS(writeReport)
		}
		response, err := handler(in.ctx, events.SQSEvent{Records: batch})
		if in.fault == kindsOfFaults && (err != nil || len(response.BatchItemFailures) > 0) {
			t.Errorf("seed %d: a batch has failed without a fault: %v, %v", seed, response, err)
			q.acknowledge(batch, events.SQSEventResponse{}) // or the history might never end
		}
		if !reportsItems {
			response = events.SQSEventResponse{} // such a trigger ignores it
		}
		if err == nil && in.ctx.Err() == nil {
			q.acknowledge(batch, response)
		}
	}

	random := rand.New(rand.NewPCG(seed, 0))
	var running sync.WaitGroup
	for ; !q.empty(); time.Sleep(time.Second) {
		if batch := q.receive(1 + random.IntN(5)); len(batch) > 0 {
			in := newInvocation(b, random, failingAfterPauses)
			running.Go(func() { deliver(in, batch) })
		}
	}
	running.Wait()
	return b.text("latest/east.txt") == "made from F" && b.text("latest/west.txt") == "made from F"
}

// With the guide's FIFO handler, the last message sent in each group wins, although invocations crash in
// mid-batch and pause beyond the visibility timeout. The queue alone does not ensure that.
func TestHistoriesOfAFIFOQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wrongUnguarded := 0
		for seed := range uint64(*historiesFlag) {
			if !fifoEndsRight(t, seed, true) {
				t.Errorf("seed %d ends wrong under the guard", seed)
			}
			if !fifoEndsRight(t, seed, false) {
				wrongUnguarded++
			}
		}
		t.Logf("wrong endings: %d unguarded", wrongUnguarded)
		if wrongUnguarded == 0 {
			t.Error("no history ends wrong without the guard, so these histories don't test it")
		}
	})
}
