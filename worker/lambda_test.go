package worker_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// A recorder is a handler that writes the record's text to out/TEXT.
type recorder struct {
	fail     map[string]bool // by text
	began    []string
	outcomes []engine.Outcome
}

func (r *recorder) handle(ctx context.Context, j *worker.Job, text string) error {
	r.began = append(r.began, text)
	if r.fail[text] {
		return errHandler
	}
	res, err := j.Put(ctx, "out/"+text, engine.Bytes([]byte(text)), nil)
	r.outcomes = append(r.outcomes, res.Outcome)
	return err
}

func sqsBatch(arn string, texts ...string) events.SQSEvent {
	var e events.SQSEvent
	for _, text := range texts {
		e.Records = append(e.Records, events.SQSMessage{MessageId: "id-" + text, Body: text, EventSourceARN: arn})
	}
	return e
}

func TestSQSPartialBatch(t *testing.T) {
	const queue, fifo = "arn:aws:sqs:eu-central-1:111122223333:jobs", "arn:aws:sqs:eu-central-1:111122223333:jobs.fifo"
	for name, tt := range map[string]struct {
		arn           string
		fail          []string
		began, failed []string
	}{
		"none":           {queue, nil, []string{"1", "2", "3"}, nil},
		"one":            {queue, []string{"2"}, []string{"1", "2", "3"}, []string{"id-2"}},
		"all":            {queue, []string{"1", "2", "3"}, []string{"1", "2", "3"}, []string{"id-1", "id-2", "id-3"}},
		"FIFO, none":     {fifo, nil, []string{"1", "2", "3"}, nil},
		"FIFO, second":   {fifo, []string{"2"}, []string{"1", "2"}, []string{"id-2", "id-3"}},
		"FIFO, the last": {fifo, []string{"3"}, []string{"1", "2", "3"}, []string{"id-3"}},
	} {
		t.Run(name, func(t *testing.T) {
			w, _, _ := open(t)
			r := &recorder{fail: map[string]bool{}}
			for _, f := range tt.fail {
				r.fail[f] = true
			}
			h := w.SQS(func(ctx context.Context, j *worker.Job, m events.SQSMessage) error { return r.handle(ctx, j, m.Body) })
			deliver := func(texts ...string) (failed []string) {
				resp, err := h(t.Context(), sqsBatch(tt.arn, texts...))
				if (err != nil) != (len(resp.BatchItemFailures) > 0) {
					t.Fatalf("reported %v, %v", resp.BatchItemFailures, err)
				}
				for _, f := range resp.BatchItemFailures {
					failed = append(failed, f.ItemIdentifier)
				}
				return failed
			}
			if failed := deliver("1", "2", "3"); !slices.Equal(failed, tt.failed) || !slices.Equal(r.began, tt.began) {
				t.Errorf("began %q, reported %q; want %q and %q", r.began, failed, tt.began, tt.failed)
			}
			if len(tt.failed) == 0 {
				return
			}
			// Only these are redelivered, and this time they succeed.
			clear(r.fail)
			r.outcomes = nil
			var again []string
			for _, id := range tt.failed {
				again = append(again, strings.TrimPrefix(id, "id-"))
			}
			if failed := deliver(again...); len(failed) > 0 {
				t.Errorf("delivered again: reported %q", failed)
			}
			if !slices.Equal(r.outcomes, slices.Repeat([]engine.Outcome{engine.Created}, len(again))) {
				t.Errorf("delivered again: %q", r.outcomes)
			}
		})
	}
}

// An event that is applied, superseded or kept is done: its message must not be redelivered.
func TestSQSOutcomesAreDone(t *testing.T) {
	w, g, _ := open(t)
	var text string // the output, whatever the message says
	h := w.SQS(func(ctx context.Context, j *worker.Job, m events.SQSMessage) error {
		_, err := j.Put(ctx, "key", engine.Bytes([]byte(text)), nil)
		return err
	})
	for _, step := range []struct{ id, output, want string }{
		{"A", "good", "good"},
		{"A", "good", "good"}, // already applied
		{"A", "", "good"},     // kept
		{"B", "better", "better"},
		{"A", "good", "better"}, // superseded
	} {
		text = step.output
		resp, err := h(t.Context(), sqsBatch("", step.id))
		if err != nil || len(resp.BatchItemFailures) > 0 {
			t.Errorf("message %s with %q: reported %v, %v", step.id, step.output, resp.BatchItemFailures, err)
		}
		if got := read(t, g, "key"); got != step.want {
			t.Errorf("after message %s with %q the object holds %q, want %q", step.id, step.output, got, step.want)
		}
	}
}

// A message that gets no token is redelivered. The reason is logged, since Lambda receives
// only the first of a batch.
func TestSQSFailuresAreLogged(t *testing.T) {
	var log bytes.Buffer
	_, g, l := open(t)
	down := errors.New("the counter is down")
	w := newWorker(g, hooked(l, func(string) (engine.Token, error) { return engine.Token{}, down }), "scope",
		&worker.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	h := w.SQS(func(context.Context, *worker.Job, events.SQSMessage) error {
		t.Error("the handler was run")
		return nil
	})
	resp, err := h(t.Context(), sqsBatch("", "1"))
	if !errors.Is(err, down) || len(resp.BatchItemFailures) != 1 || resp.BatchItemFailures[0].ItemIdentifier != "id-1" {
		t.Errorf("reported %v, %v", resp.BatchItemFailures, err)
	}
	for _, want := range []string{"level=ERROR", "id-1", down.Error()} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, &log)
		}
	}
}

func kinesisBatch(texts ...string) events.KinesisEvent {
	var e events.KinesisEvent
	for _, text := range texts {
		e.Records = append(e.Records, events.KinesisEventRecord{
			EventID: "shardId-000000000000:49590" + text, EventSourceArn: "arn:stream",
			Kinesis: events.KinesisRecord{Data: []byte(text), SequenceNumber: "49590" + text},
		})
	}
	return e
}

// Records of a shard are in order: those after a failed one wait for it.
func TestKinesisStopsAtTheFirst(t *testing.T) {
	w, _, _ := open(t)
	r := &recorder{fail: map[string]bool{"2": true}}
	h := w.Kinesis(func(ctx context.Context, j *worker.Job, e events.KinesisEventRecord) error {
		return r.handle(ctx, j, string(e.Kinesis.Data))
	})
	resp, err := h(t.Context(), kinesisBatch("1", "2", "3"))
	if !errors.Is(err, errHandler) || len(resp.BatchItemFailures) != 1 || resp.BatchItemFailures[0].ItemIdentifier != "495902" || !slices.Equal(r.began, []string{"1", "2"}) {
		t.Errorf("began %q, reported %v, %v", r.began, resp.BatchItemFailures, err)
	}
	clear(r.fail)
	// Lambda may redeliver the whole batch.
	r.outcomes = nil
	resp, err = h(t.Context(), kinesisBatch("1", "2", "3"))
	if err != nil || len(resp.BatchItemFailures) > 0 || !slices.Equal(r.outcomes, []engine.Outcome{engine.AlreadyApplied, engine.Created, engine.Created}) {
		t.Errorf("again: %q, reported %v, %v", r.outcomes, resp.BatchItemFailures, err)
	}
}

func kafkaBatch(offsets map[int64][]int64) events.KafkaEvent {
	e := events.KafkaEvent{EventSourceARN: "arn:cluster", Records: map[string][]events.KafkaRecord{}}
	for partition, os := range offsets {
		for _, o := range os {
			key := fmt.Sprintf("orders-%d", partition)
			e.Records[key] = append(e.Records[key], events.KafkaRecord{
				Topic: "orders", Partition: partition, Offset: o, Value: fmt.Sprintf("%d.%d", partition, o),
			})
		}
	}
	return e
}

func TestKafka(t *testing.T) {
	w, _, _ := open(t)
	r := &recorder{fail: map[string]bool{"0.6": true}}
	h := w.Kafka(func(ctx context.Context, j *worker.Job, rec events.KafkaRecord) error {
		return r.handle(ctx, j, rec.Value)
	})
	batch := kafkaBatch(map[int64][]int64{0: {5, 6, 7}, 1: {5, 9}})
	err := h(t.Context(), batch)
	if !errors.Is(err, errHandler) || !strings.Contains(err.Error(), "record 6 of orders-0") || !slices.Equal(r.began, []string{"0.5", "0.6", "1.5", "1.9"}) {
		t.Errorf("began %q, %v", r.began, err)
	}
	clear(r.fail)
	r.outcomes = nil
	if err := h(t.Context(), batch); err != nil {
		t.Errorf("again: %v", err)
	}
	if !slices.Equal(r.outcomes, []engine.Outcome{engine.AlreadyApplied, engine.Created, engine.Created, engine.AlreadyApplied, engine.AlreadyApplied}) {
		t.Errorf("again: %q", r.outcomes)
	}
}

// The error of one record does not keep the others from being processed.
func TestS3AndEventBridge(t *testing.T) {
	w, _, _ := open(t)
	r := &recorder{fail: map[string]bool{"1": true}}
	s3 := w.S3(func(ctx context.Context, j *worker.Job, e events.S3EventRecord) error {
		return r.handle(ctx, j, e.S3.Object.Key)
	})
	e := events.S3Event{Records: []events.S3EventRecord{s3Record(func(r *events.S3EventRecord) { r.S3.Object.Key = "1" }), s3Record(func(r *events.S3EventRecord) { r.S3.Object.Key = "2" })}}
	if err := s3(t.Context(), e); !errors.Is(err, errHandler) || !slices.Equal(r.began, []string{"1", "2"}) {
		t.Errorf("began %q, %v", r.began, err)
	}
	clear(r.fail)
	if err := s3(t.Context(), e); err != nil || !slices.Equal(r.outcomes, []engine.Outcome{engine.Created, engine.Created, engine.AlreadyApplied}) {
		t.Errorf("again: %q, %v", r.outcomes, err)
	}

	r = &recorder{fail: map[string]bool{"3": true}}
	bus := w.EventBridge(func(ctx context.Context, j *worker.Job, e events.EventBridgeEvent) error {
		return r.handle(ctx, j, e.DetailType)
	})
	for _, want := range []error{errHandler, nil, nil} {
		if err := bus(t.Context(), events.EventBridgeEvent{ID: "e-3", DetailType: "3"}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		clear(r.fail)
	}
	if !slices.Equal(r.outcomes, []engine.Outcome{engine.Created, engine.AlreadyApplied}) {
		t.Errorf("outcomes %q", r.outcomes)
	}
}

func s3Record(change func(*events.S3EventRecord)) events.S3EventRecord {
	r := events.S3EventRecord{EventName: "ObjectCreated:Put", EventTime: time.UnixMilli(1_780_000_000_000), ResponseElements: map[string]string{"x-amz-request-id": "R1"}}
	r.S3.Bucket.Name, r.S3.Object.Key, r.S3.Object.VersionID, r.S3.Object.Sequencer = "in", "a+b", "v1", "0055AED6DCD90281E5"
	change(&r)
	return r
}

// ids records the events that a handler asked tokens for.
func ids(t *testing.T, deliver func(w *worker.Worker)) (asked []string) {
	_, g, l := open(t)
	w := newWorker(g, hooked(l, func(event string) (engine.Token, error) {
		asked = append(asked, event)
		return l.IssueFor(t.Context(), "scope", event)
	}), "scope", quiet)
	deliver(w)
	return asked
}

// Ids are stored, so an event's id must not change between releases. Different events have
// different ids.
func TestEventIDs(t *testing.T) {
	type record = events.S3EventRecord
	s3 := func(change func(*record)) func(*worker.Worker) {
		return func(w *worker.Worker) {
			_ = w.S3(func(context.Context, *worker.Job, record) error { return nil })(t.Context(), events.S3Event{Records: []record{s3Record(change)}})
		}
	}
	sqs := func(id string) func(*worker.Worker) {
		return func(w *worker.Worker) {
			_, _ = w.SQS(func(context.Context, *worker.Job, events.SQSMessage) error { return nil })(t.Context(), events.SQSEvent{Records: []events.SQSMessage{{MessageId: id}}})
		}
	}
	kinesis := func(arn, id string) func(*worker.Worker) {
		return func(w *worker.Worker) {
			e := events.KinesisEvent{Records: []events.KinesisEventRecord{{EventID: id, EventSourceArn: arn}}}
			_, _ = w.Kinesis(func(context.Context, *worker.Job, events.KinesisEventRecord) error { return nil })(t.Context(), e)
		}
	}
	kafka := func(arn, servers string, r events.KafkaRecord) func(*worker.Worker) {
		return func(w *worker.Worker) {
			e := events.KafkaEvent{EventSourceARN: arn, BootstrapServers: servers, Records: map[string][]events.KafkaRecord{"p": {r}}}
			_ = w.Kafka(func(context.Context, *worker.Job, events.KafkaRecord) error { return nil })(t.Context(), e)
		}
	}
	at := events.MilliSecondsEpochTime{Time: time.UnixMilli(1_780_000_000_000)}
	bus := func(id string) func(*worker.Worker) {
		return func(w *worker.Worker) {
			_ = w.EventBridge(func(context.Context, *worker.Job, events.EventBridgeEvent) error { return nil })(t.Context(), events.EventBridgeEvent{ID: id})
		}
	}
	seen := map[string]bool{}
	for _, tt := range []struct {
		deliver func(*worker.Worker)
		want    string
	}{
		{sqs("m1"), `sqs "m1"`},
		{sqs(""), ""},
		{bus("m1"), `eventbridge "m1"`},
		{bus(""), ""},
		{kinesis("arn:s", "shardId-000000000006:49590"), `kinesis "shardId-000000000006:49590" "arn:s"`},
		{kinesis("arn:s", ""), ""},
		{kafka("arn:c", "b1,b2", events.KafkaRecord{Topic: "t", Partition: 3, Offset: 41, Timestamp: at}), `kafka "t" "arn:c" "3" "41" "1780000000000"`},
		{kafka("", "b1,b2", events.KafkaRecord{Topic: "t", Partition: 3, Offset: 41, Timestamp: at}), `kafka "t" "d9e0897360ee21a2b8d1381807bbf94c" "3" "41" "1780000000000"`},
		{kafka("arn:c", "", events.KafkaRecord{}), ""},
		{s3(func(*record) {}), `s3 "0055AED6DCD90281E5" "in" "a+b" "v1"`},
		{s3(func(r *record) { r.S3.Object.VersionID = "" }), `s3 "0055AED6DCD90281E5" "in" "a+b" ""`},
		{s3(func(r *record) { r.S3.Object.Sequencer = "" }), `s3 "R1" "in" "a+b" "v1" "ObjectCreated:Put" "2026-05-28T20:26:40Z"`},
		{s3(func(r *record) { r.S3.Object.Sequencer, r.ResponseElements = "", nil }), ""},
	} {
		got := ids(t, tt.deliver)
		if strings.Join(got, ", ") != tt.want || tt.want != "" && seen[tt.want] { // no token is taken without an id
			t.Errorf("asked for %q, want %q", got, tt.want)
		}
		seen[tt.want] = true
	}
}

// permutations of n.
func permutations(n int) [][]int {
	if n == 0 {
		return [][]int{nil}
	}
	var all [][]int
	for _, p := range permutations(n - 1) {
		for i := range n {
			all = append(all, slices.Insert(slices.Clone(p), i, n-1))
		}
	}
	return all
}

// childEnv makes the test binary a Lambda function over the folder it names.
const childEnv = "S3FENCE_WORKER_CHILD"

// serve is that function: it writes a message's body, "KEY OUTPUT" or "fail", and prints the
// outcome to standard output.
func serve(dir string) {
	l, err := localstack.Open(dir, nil)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	w := newWorker(engine.New(front.Unseal(l.Store("bucket")), nil), l, "scope", nil)
	lambda.Start(w.SQS(func(ctx context.Context, j *worker.Job, m events.SQSMessage) error {
		key, output, ok := strings.Cut(m.Body, " ")
		if !ok {
			return fmt.Errorf("no work: %s", m.Body)
		}
		res, err := j.Put(ctx, key, engine.Bytes([]byte(output)), nil)
		fmt.Printf("%s\n", res.Outcome)
		return err
	}))
}

// newInstance returns one more instance of the function.
func newInstance(t *testing.T, dir string) *lambdaapi.Function {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return lambdaapi.New(t, append(os.Environ(), childEnv+"="+dir), exe)
}

// Through Lambda's own runtime, in processes of their own: the same message to
// three instances at once, an older message after a newer one, a late retry with
// empty output, and one that fails.
func TestLambdaRuntime(t *testing.T) {
	const done = lambdaapi.Done
	dir := t.TempDir()
	instances := []*lambdaapi.Function{newInstance(t, dir), newInstance(t, dir), newInstance(t, dir)}
	all := func(event string) (answers [3]string) {
		var wg sync.WaitGroup
		for i, f := range instances {
			wg.Go(func() { answers[i] = f.Invoke(event, time.Minute) })
		}
		wg.Wait()
		return answers
	}
	if got := all(lambdaapi.Message("A", "key of A")); got != [3]string{done, done, done} {
		t.Errorf("A at once: %q", got)
	}
	var said []string
	for _, f := range instances {
		said = append(said, strings.TrimSpace(f.Log()))
	}
	slices.Sort(said)
	if !slices.Equal(said, []string{"already-applied", "already-applied", "created"}) {
		t.Errorf("A at once: %q", said)
	}

	l, err := localstack.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	g := engine.New(front.Unseal(l.Store("bucket")), nil)
	for _, step := range []struct{ id, body, answer, want string }{
		{"A", "key ", done, "of A"},
		{"B", "key of B", done, "of B"},
		{"A", "key of A", done, "of B"},
		{"C", "fail", `error {"errorMessage":"1 of 1 records failed, so the whole batch fails; the first error: no work: fail","errorType":"wrapError"}`, "of B"},
		{"C", "key of C", done, "of C"},
	} {
		if got := instances[0].Invoke(lambdaapi.Message(step.id, step.body), time.Minute); got != step.answer {
			t.Errorf("message %s, %q: %s, want %s", step.id, step.body, got, step.answer)
		}
		if got := read(t, g, "key"); got != step.want {
			t.Errorf("after message %s, %q the object holds %q, want %q", step.id, step.body, got, step.want)
		}
	}
}

// Offsets 7 and 8 are handled, and each is redelivered with another list of brokers.
func TestKafkaBrokers(t *testing.T) {
	for _, again := range []string{"b2:9092,b1:9092", "b1:9092,b3:9092", "b3:9092"} {
		w, g, _ := open(t)
		var outcomes []engine.Outcome
		h := w.Kafka(func(ctx context.Context, j *worker.Job, r events.KafkaRecord) error {
			res, err := j.Put(ctx, "key", engine.Bytes([]byte(r.Value)), nil)
			outcomes = append(outcomes, res.Outcome)
			return err
		})
		for _, brokers := range []string{"b1:9092,b2:9092", again} {
			e := kafkaBatch(map[int64][]int64{0: {7, 8}})
			e.EventSourceARN, e.BootstrapServers = "", brokers
			if err := h(t.Context(), e); err != nil {
				t.Error(err)
			}
		}
		if want := []engine.Outcome{engine.Created, engine.Replaced, worker.Superseded, engine.AlreadyApplied}; !slices.Equal(outcomes, want) || read(t, g, "key") != "0.8" {
			t.Errorf("with %s: %q", again, outcomes)
		}
	}
}

// Two self-managed clusters have different records at the same place.
func TestKafkaClusters(t *testing.T) {
	w, g, _ := open(t)
	for _, value := range []string{"first", "second"} {
		e := events.KafkaEvent{Records: map[string][]events.KafkaRecord{"orders-0": {{Topic: "orders", Value: value}}}}
		check(t, w.Kafka(func(ctx context.Context, j *worker.Job, r events.KafkaRecord) error {
			_, err := j.Put(ctx, "key", engine.Bytes([]byte(r.Value)), nil)
			return err
		})(t.Context(), e))
		if got := read(t, g, "key"); got != value {
			t.Errorf("%s, want %s", got, value)
		}
	}
}

func streamBatch(texts ...string) (e events.DynamoDBEvent) {
	for _, text := range texts {
		e.Records = append(e.Records, events.DynamoDBEventRecord{EventID: text, EventSourceArn: "arn:stream", Change: events.DynamoDBStreamRecord{SequenceNumber: "seq-" + text}})
	}
	return e
}

func TestDynamoDBStream(t *testing.T) {
	w, _, _ := open(t)
	r := &recorder{fail: map[string]bool{"b": true}}
	h := w.DynamoDB(func(ctx context.Context, j *worker.Job, rec events.DynamoDBEventRecord) error {
		if want := `dynamodb "` + rec.EventID + `" "arn:stream"`; j.Event() != want {
			t.Errorf("the id is %s, want %s", j.Event(), want)
		}
		return r.handle(ctx, j, rec.EventID)
	})
	resp, err := h(t.Context(), streamBatch("a", "b", "c"))
	if !errors.Is(err, errHandler) || !slices.Equal(resp.BatchItemFailures, []events.DynamoDBBatchItemFailure{{ItemIdentifier: "seq-b"}}) || len(r.began) != 2 {
		t.Errorf("%v after %q, %v", resp, r.began, err)
	}
	r.fail, r.outcomes = nil, nil
	resp, err = h(t.Context(), streamBatch("a", "b", "c"))
	if err != nil || len(resp.BatchItemFailures) > 0 || !slices.Equal(r.outcomes, []engine.Outcome{engine.AlreadyApplied, engine.Created, engine.Created}) {
		t.Errorf("again: %v, %q, %v", resp, r.outcomes, err)
	}
}

// The second event of each batch takes all the time that it gets, and then the guard's overtime.
func TestAnswerBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := open(t)
		began := 0
		handle := func(ctx context.Context) error {
			if began++; began == 1 {
				return nil
			}
			<-ctx.Done()
			time.Sleep(250 * time.Millisecond)
			return ctx.Err()
		}
		for name, tt := range map[string]struct {
			invoke func(context.Context) any
			want   string
		}{
			"SQS": {func(ctx context.Context) any {
				resp, _ := w.SQS(func(ctx context.Context, _ *worker.Job, _ events.SQSMessage) error { return handle(ctx) })(ctx, sqsBatch("arn:q.fifo", "a", "b", "c"))
				return resp
			}, "{[{id-b} {id-c}]}"},
			"Kinesis": {func(ctx context.Context) any {
				resp, _ := w.Kinesis(func(ctx context.Context, _ *worker.Job, _ events.KinesisEventRecord) error { return handle(ctx) })(ctx, kinesisBatch("a", "b", "c"))
				return len(resp.BatchItemFailures)
			}, "1"},
			"DynamoDB": {func(ctx context.Context) any {
				resp, _ := w.DynamoDB(func(ctx context.Context, _ *worker.Job, _ events.DynamoDBEventRecord) error { return handle(ctx) })(ctx, streamBatch("a", "b", "c"))
				return resp
			}, "{[{seq-b}]}"},
			"Kafka": {func(ctx context.Context) any {
				return w.Kafka(func(ctx context.Context, _ *worker.Job, _ events.KafkaRecord) error { return handle(ctx) })(ctx, kafkaBatch(map[int64][]int64{0: {1, 2, 3}}))
			}, "record 2 of orders-0: context deadline exceeded"},
		} {
			for _, timeout := range []time.Duration{time.Second, 15 * time.Minute} {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				began = 0
				if got := fmt.Sprint(tt.invoke(ctx)); got != tt.want || began != 2 || ctx.Err() != nil {
					t.Errorf("%s in %s: %s after %d events, at which the invocation was: %v", name, timeout, got, began, ctx.Err())
				}
				cancel()
			}
		}
	})
}
