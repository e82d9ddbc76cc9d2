package binding

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A slowStore delays the PUT of a key such as "name/2s" by that duration.
type slowStore struct{ engine.Store }

func (s slowStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	_, text, _ := strings.Cut(key, "/")
	delay, _ := time.ParseDuration(text)
	if err := pause(ctx, delay); err != nil {
		return engine.PutResult{}, fmt.Errorf("%w: %w", engine.ErrNotSent, err)
	}
	return s.Store.Put(ctx, key, req)
}

// A slowIssuer counts its requests, and never responds for an event whose id has "hang".
type slowIssuer struct {
	*localstack.Local
	requests int
}

func (s *slowIssuer) IssueFor(ctx context.Context, scope, event string) (engine.Token, error) {
	s.requests++
	if strings.Contains(event, "hang") {
		return engine.Token{}, pause(ctx, time.Hour)
	}
	return s.Local.IssueFor(ctx, scope, event)
}

// A slowStack is the embedded store, with the delays of [slowStore].
type slowStack struct{ *localstack.Local }

func (s slowStack) Store(bucket string) guard.Store {
	return front.Seal(slowStore{front.Unseal(s.Local.Store(bucket))})
}

// A program stands for the Python package.
type program struct {
	t      *testing.T
	in     io.Writer
	out    *json.Decoder
	issuer *slowIssuer
}

type programReply struct {
	Log, Job, Error, Attempt, Outcome string
	Record, Millis, Write             int
	Response                          events.SQSEventResponse
}

// startProgram starts a worker for this source. Only that of s3_changes has a URL as its scope.
func startProgram(t *testing.T, source string) program {
	local, err := localstack.Open(t.TempDir(), nil)
	check(t, err)
	requests, in := io.Pipe()
	out, replies := io.Pipe()
	s := New(replies, func(err error) (string, string) { return "failed", err.Error() })
	iss := &slowIssuer{Local: local}
	w := worker.New(front.Guard(engine.New(slowStore{front.Unseal(local.Store("bucket"))}, nil)), iss, "scope", &worker.Options{Logger: s.Logger(), ReportBatchItemFailures: true})
	if source == "s3_changes" {
		w, err = s3fence.NewWorker(nil, "s3://bucket/", &s3fence.WorkerOptions{Embedded: slowStack{local}, Logger: s.Logger(), ReportBatchItemFailures: true})
		check(t, err)
	}
	ended := make(chan error)
	go func() { ended <- s.Serve(context.WithoutCancel(t.Context()), w, requests) }()
	t.Cleanup(func() {
		check(t, in.Close())
		check(t, out.Close())
		check(t, <-ended)
		check(t, local.Close())
	})
	return program{t, in, json.NewDecoder(out), iss}
}

func (p program) ask(r request) programReply {
	r.Size = uint64(len(r.body))
	head, err := json.Marshal(r)
	check(p.t, err)
	_, err = fmt.Fprintf(p.in, "%s\n%s", head, r.body)
	check(p.t, err)
	for {
		var got programReply
		check(p.t, p.out.Decode(&got))
		if got.Log == "" {
			return got
		}
		p.t.Log(got.Log)
	}
}

// deliver handles a batch, and returns the indexes of the failed messages. For the message "3s/1s", the handler
// works for 3 seconds, and its put takes one more. Each message is a notification with that many records.
func (p program) deliver(source, queue string, timeout time.Duration, messages []string, records int) (failed string) {
	var batch events.SQSEvent
	for i, m := range messages {
		var list []string
		for n := range records {
			list = append(list, fmt.Sprintf(`{"s3": {"bucket": {"name": "b"}, "object": {"key": %q, "sequencer": "%d%d"}}}`, m, i, n))
		}
		batch.Records = append(batch.Records, events.SQSMessage{
			MessageId: fmt.Sprint(i, " ", m), EventSourceARN: queue, Body: `{"Records": [` + strings.Join(list, ",") + "]}",
		})
	}
	event, err := json.Marshal(batch)
	check(p.t, err)
	began := time.Now()
	job := p.ask(request{Op: source, Inputs: "s3://b", Millis: timeout.Milliseconds(), body: event})
	for job.Job != "" {
		work, delay, _ := strings.Cut(messages[job.Record], "/")
		if work == "timeout" { // the handler uses its share as a timeout
			time.Sleep(time.Duration(job.Millis+20) * time.Millisecond)
			job = p.ask(request{Op: "end", Error: "timed out", Budgeted: true})
			continue
		}
		d, err := time.ParseDuration(work)
		check(p.t, err)
		time.Sleep(d)
		put := p.ask(request{Op: "put", Job: job.Job, Arguments: fmt.Appendf(nil, `{"key": "%x/%s"}`, job.Job, delay)})
		job = p.ask(request{Op: "end", Error: put.Error})
	}
	if took := time.Since(began); job.Error != "" || took > timeout {
		p.t.Fatalf("the whole batch has failed after %s: %s", took, job.Error)
	}
	for _, f := range job.Response.BatchItemFailures {
		failed += f.ItemIdentifier[:1]
	}
	return failed
}

func TestBatchTime(t *testing.T) {
	for _, tt := range []struct {
		name, queue string
		timeout     time.Duration
		messages    string
		failed      string
		tokens      int
	}{
		{"no message starts that would overrun", "q", 8500 * time.Millisecond, "3s/0 3s/0 3s/0 3s/0", "23", 2},
		{"finished work is stored", "q", 6 * time.Second, "3.5s/0.7s 3.5s/0", "1", 1},
		{"a large batch makes progress", "q", 6 * time.Second, strings.Repeat("0.8s/0 ", 10), "6789", 6},
		{"a put in flight outlasts its half of the time", "q", 6 * time.Second, "1s/2.1s 1s/0", "", 2},
		{"slow puts do not count as the handler's time", "q", 6 * time.Second, "1s/1.9s 1s/0", "", 2},
		{"the last put gets all but one reserve", "q", 6 * time.Second, "1s/0 1s/2.9s", "", 2},
		{"the last put leaves most of the reserve", "q", 6 * time.Second, "1s/0 1s/3.4s", "1", 2},
		{"a token request gets half of the time", "q", 6 * time.Second, "hang 2.4s/0", "0", 2},
		{"a message without a job keeps the estimate", "q", 11 * time.Second, "4s/0 hang 4s/0", "12", 2},
		{"a handler that keeps to its share fails alone", "q", 6 * time.Second, "timeout 0.1s/0 0.1s/0", "0", 3},
		{"FIFO messages get all of the time", "q.fifo", 6 * time.Second, "3.5s/1s 0.4s/0", "", 2},
	} {
		for _, source := range []string{"sqs", "s3_via_sqs"} {
			t.Run(source+"/"+tt.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := startProgram(t, source)
					failed := p.deliver(source, tt.queue, tt.timeout, strings.Fields(tt.messages), 1)
					if failed != tt.failed || p.issuer.requests != tt.tokens {
						t.Errorf("messages %q have failed after %d token requests, want %q after %d", failed, p.issuer.requests, tt.failed, tt.tokens)
					}
				})
			})
		}
	}
}

// The last record still gets a token, although it begins after half of the time.
func TestSlowRecordsOfOneMessage(t *testing.T) {
	for _, source := range []string{"s3_via_sqs", "s3_changes"} {
		synctest.Test(t, func(t *testing.T) {
			if failed := startProgram(t, source).deliver(source, "q", 6*time.Second, []string{"1.2s/0", "1.2s/0"}, 4); failed != "1" {
				t.Errorf("%s: messages %q have failed, want only the second", source, failed)
			}
		})
	}
}

func TestNoRecordStartsThatWouldOverrun(t *testing.T) {
	for _, source := range []string{"s3_via_sqs", "s3_changes"} {
		synctest.Test(t, func(t *testing.T) {
			if failed := startProgram(t, source).deliver(source, "q", 8500*time.Millisecond, []string{"0s/0", "3s/0"}, 3); failed != "1" {
				t.Errorf("%s: messages %q have failed, want only the second", source, failed)
			}
		})
	}
}
