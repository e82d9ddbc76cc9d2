package worker_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/worker"
)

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
	b := newMemoryBucket()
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
		w := worker.New(ordinaryGuard(b), b, "scope", quiet)
		handler := w.SQSEach(plainReport)
		if guarded {
			handler = w.SQS(writeReport)
		}
		response, err := handler(in.ctx, events.SQSEvent{Records: batch})
		if in.fault == kindsOfFaults && (err != nil || len(response.BatchItemFailures) > 0) {
			t.Errorf("seed %d: a batch has failed without a fault: %v, %v", seed, response, err)
			response.BatchItemFailures = nil // or the history might never end
		}
		if in.ctx.Err() == nil {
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
