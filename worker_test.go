package s3fence_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

const (
	inputs  = "s3://bucket/in/"
	outputs = "s3://bucket/out/"
	missing = "(missing)"
)

// A workplace is an embedded store whose ETags repeat, as those of a default bucket do.
type workplace struct {
	*testing.T
	local *localstack.Local
	log   *strings.Builder
}

func newWorkplace(t *testing.T) workplace {
	t.Parallel()
	l, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return workplace{t, l, new(strings.Builder)}
}

func (p workplace) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p workplace) fails(err, want error, text string) {
	p.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "s3fence/url/") {
		p.Errorf("got %v; want %v, with %q", err, want, text)
	}
}

// process returns a worker that knows nothing yet.
func (p workplace) process() *s3fence.Worker {
	w, err := s3fence.NewWorker(nil, outputs, &s3fence.WorkerOptions{Embedded: p.local, Logger: slog.New(slog.NewTextHandler(p.log, nil))})
	p.check(err)
	return w
}

func (p workplace) begin(event string) *s3fence.Job {
	p.Helper()
	job, err := p.process().Begin(p.Context(), event)
	p.check(err)
	return job
}

// write deletes the key if text is missing.
func (p workplace) write(job *s3fence.Job, key, text string, want guard.Outcome) {
	p.Helper()
	res, err := writeText(p.Context(), job, key, text)
	if err != nil || res.Outcome != want {
		p.Errorf("event %s writes %q: %q, %v; want %q", job.Event(), text, res.Outcome, err, want)
	}
}

func writeText(ctx context.Context, job *s3fence.Job, key, text string) (guard.Result, error) {
	if text == missing {
		return job.Delete(ctx, key, nil)
	}
	return job.Put(ctx, key, s3fence.Bytes([]byte(text)), &s3fence.PutOptions{Headers: s3fence.Headers{ContentType: "text/plain"}})
}

// holds reads as a client without s3fence does.
func (p workplace) holds(key, want string) {
	p.Helper()
	got := []byte(missing)
	_, body, err := front.Unseal(p.local.Store("bucket")).Get(p.Context(), key, engine.ReadOptions{})
	if !errors.Is(err, guard.ErrNotFound) {
		p.check(err)
		defer body.Close()
		got, err = io.ReadAll(body)
		p.check(err)
	}
	if string(got) != want {
		p.Errorf("%s holds %q, want %q", key, got, want)
	}
}

func TestWorkerRepeatsContentAndDeletes(t *testing.T) {
	p := newWorkplace(t)
	paused := p.begin("paused")
	for n, step := range []struct {
		text string
		want guard.Outcome
	}{
		{missing, guard.Removed}, {"A", guard.Created}, {"A", guard.Replaced}, {"A", guard.Replaced}, {"B", guard.Replaced},
		{"A", guard.Replaced}, {missing, guard.Removed}, {"A", guard.Created}, {missing, guard.Removed},
	} {
		p.write(p.begin(fmt.Sprint(n)), "out/k", step.text, step.want)
		p.write(p.begin(fmt.Sprint(n)), "out/k", step.text, guard.AlreadyApplied)
		p.write(p.begin("paused"), "out/k", "old", worker.Superseded)
		p.holds("out/k", step.text)
	}
	p.write(paused, "out/k", "old", worker.Superseded)
	p.holds("out/k", missing)
}

func TestWorkerReplacesPlainObjects(t *testing.T) {
	p := newWorkplace(t)
	for key, step := range map[string]struct {
		text string
		want guard.Outcome
	}{"out/same": {"plain", guard.Replaced}, "out/other": {"new", guard.Replaced}, "out/deleted": {missing, guard.Removed}} {
		_, err := front.Unseal(p.local.Store("bucket")).Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("plain"))})
		p.check(err)
		p.write(p.begin(key), key, step.text, step.want)
		p.holds(key, step.text)
	}
}

func TestConcurrentFirstUsesAndUpdates(t *testing.T) {
	p := newWorkplace(t)
	var running sync.WaitGroup
	for n := range 6 {
		w, err := s3fence.NewWorker(nil, outputs, &s3fence.WorkerOptions{Embedded: p.local})
		p.check(err)
		running.Go(func() {
			job, err := w.Begin(t.Context(), fmt.Sprint(n))
			if err == nil {
				_, err = job.Update(t.Context(), "out/k", func(old []byte) ([]byte, error) { return append(old, 'x'), nil }, nil)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	p.holds("out/k", "xxxxxx")
}

// The update recreates a key that record 3 has deleted, so record 2 must stay superseded.
func TestUpdateKeepsThePositionOfADelete(t *testing.T) {
	p := newWorkplace(t)
	deliver := func(n int, handle func(*s3fence.Job)) {
		record := events.KinesisEventRecord{EventID: fmt.Sprint("shardId-0:", n), Kinesis: events.KinesisRecord{PartitionKey: "k", SequenceNumber: fmt.Sprint(n)}}
		_, err := p.process().Kinesis(func(_ context.Context, job *s3fence.Job, _ events.KinesisEventRecord) error {
			handle(job)
			return nil
		})(t.Context(), events.KinesisEvent{Records: []events.KinesisEventRecord{record}})
		p.check(err)
	}
	deliver(3, func(job *s3fence.Job) { p.write(job, "out/k", missing, guard.Removed) })
	deliver(1, func(job *s3fence.Job) {
		_, err := job.Update(t.Context(), "out/k", func([]byte) ([]byte, error) { return []byte("updated"), nil }, nil)
		p.check(err)
	})
	deliver(2, func(job *s3fence.Job) { p.write(job, "out/k", "late", worker.Superseded) })
	p.holds("out/k", "updated")
}

func TestWorkerRefusals(t *testing.T) {
	p := newWorkplace(t)
	ctx := t.Context()
	job := p.begin("event")
	for _, key := range []string{"k", "out", "outer/k"} {
		_, err := writeText(ctx, job, key, "text")
		p.fails(err, guard.ErrScopeMismatch, "only the keys under "+outputs)
	}
	_, err := job.Put(ctx, "out/k", s3fence.Bytes(nil), &s3fence.PutOptions{IfETag: "etag"})
	p.fails(err, guard.ErrInvalid, "job.Update")
	_, err = guard.New(p.local.Store("bucket"), nil).Put(ctx, job.Token(), "out/k", s3fence.Bytes(nil), nil)
	if !errors.Is(err, guard.ErrInvalid) || !strings.Contains(err.Error(), "set Options.Issuer") {
		t.Errorf("a Guard without the key items: %v", err)
	}
	for _, url := range []string{outputs, outputs + "part/", "s3://bucket/"} {
		_, err = s3fence.Own(ctx, nil, url, &s3fence.Options{Embedded: p.local})
		p.fails(err, guard.ErrScopeMismatch, outputs)
	}
	p.holds("out/k", missing)

	p.check(own(t, s3fence.Options{Embedded: p.local}).Close())
	w, err := s3fence.NewWorker(nil, reports, &s3fence.WorkerOptions{Embedded: p.local})
	p.check(err)
	_, err = w.Begin(ctx, "event")
	p.fails(err, guard.ErrScopeMismatch, "a job's scope")
	for _, url := range []string{"convert", "s3://bucket//out/", "s3://bucket/out/*"} {
		_, err = s3fence.NewWorker(nil, url, &s3fence.WorkerOptions{Embedded: p.local})
		p.fails(err, guard.ErrInvalid, "")
	}
}

func asJSON(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func notification(source, name, bucket, key string) string {
	return fmt.Sprintf(`{"Records": [{"eventSource": %q, "eventName": %q, "s3": {"bucket": {"name": %q}, "object": {"key": %q}}}]}`, source, name, bucket, key)
}

func viaQueue(body string) string {
	return asJSON(events.SQSEvent{Records: []events.SQSMessage{{MessageId: "1", Body: body}}})
}

// changedKeys returns the keys for which a payload calls the handler.
func (p workplace) changedKeys(payload string) (keys []string, err error) {
	_, err = p.process().S3Changes(inputs, func(ctx context.Context, job *s3fence.Job, bucket, key string) error {
		keys = append(keys, bucket+"/"+key)
		_, err := writeText(ctx, job, "out/k", key)
		return err
	}).Invoke(p.Context(), []byte(payload))
	return keys, err
}

// onEveryRoute returns the payloads about key, by their source and route. encoded is the key as in AWS's notifications.
func onEveryRoute(key, encoded string) map[string]string {
	payloads := make(map[string]string)
	for source, event := range map[string]string{
		"AWS":   notification("aws:s3", "ObjectCreated:Put", "bucket", encoded),
		"MinIO": notification("minio:s3", "s3:ObjectRemoved:Delete", "bucket", strings.ReplaceAll(encoded, "/", "%2F")),
		"Ceph":  notification("ceph:s3", "ObjectCreated:Put", "bucket", key),
		"EventBridge": `{"id": "1", "source": "aws.s3", "detail-type": "Object Deleted", "time": "2030-01-01T00:00:00Z",
			"detail": {"bucket": {"name": "bucket"}, "object": {"key": "` + key + `"}}}`,
	} {
		payloads[source+", directly"] = event
		payloads[source+", SQS"] = viaQueue(event)
		payloads[source+", SNS"] = `{"Records": [{"EventSource": "aws:sns", "Sns": {"Message": ` + asJSON(event) + `}}]}`
		payloads[source+", SNS and SQS"] = viaQueue(`{"Type": "Notification", "Message": ` + asJSON(event) + `}`)
	}
	return payloads
}

func TestChangesOnEveryRoute(t *testing.T) {
	p := newWorkplace(t)
	const key = "in/a+b c%20%.txt"
	for route, payload := range onEveryRoute(key, "in/a%2Bb+c%2520%25.txt") {
		if keys, err := p.changedKeys(payload); err != nil || len(keys) != 1 || keys[0] != "bucket/"+key {
			t.Errorf("%s: %q, %v", route, keys, err)
		}
	}
	p.holds("out/k", key)
}

func TestChangesOutsideTheInputsAndTheScope(t *testing.T) {
	p := newWorkplace(t)
	for _, key := range []string{"inner/a", "outer/a", "in"} {
		for route, payload := range onEveryRoute(key, key) {
			if keys, err := p.changedKeys(payload); !errors.Is(err, guard.ErrInvalid) || keys != nil || !strings.Contains(err.Error(), "prefix filter") {
				t.Errorf("%s, %s: %q, %v", key, route, keys, err)
			}
		}
	}
}

func TestChangesThatAreSkippedOrRefused(t *testing.T) {
	p := newWorkplace(t)
	const test = `{"Service": "Amazon S3", "Event": "s3:TestEvent"}`
	for _, payload := range []string{
		"", "{}", "null", test, viaQueue(test),
		notification("minio:s3", "s3:ObjectAccessed:Get", "bucket", "in/a"),
		notification("aws:s3", "ObjectCreated:Put", "bucket", "in/a/"),
		notification("aws:s3", "ObjectCreated:Put", "bucket", "in/.s3fence/a"),
		notification("aws:s3", "ObjectCreated:Put", "bucket", "other/"),
		notification("aws:s3", "ObjectCreated:Put", "bucket", ".s3fence/a"),
		notification("aws:s3", "ObjectCreated:Put", "bucket", "out/a"),
	} {
		if keys, err := p.changedKeys(payload); err != nil || keys != nil {
			t.Errorf("%s: %q, %v", payload, keys, err)
		}
	}
	if p.log.Len() > 0 {
		t.Errorf("the skipped events were logged:\n%s", p.log)
	}
	for payload, text := range map[string]string{
		notification("aws:s3", "ObjectCreated:Put", "other", "in/a"):                                                          "s3://other/in/a",
		notification("aws:s3", "ObjectCreated:Put", "bucket", "in/1%"):                                                        "invalid URL escape",
		notification("aws:s3", "ObjectCreated:Put", "bucket", ""):                                                             "names no key",
		`{"id": "1", "source": "aws.events", "detail-type": "Scheduled Event", "time": "2030-01-01T00:00:00Z", "detail": {}}`: "neither",
		`{"Records": [{"eventSource": "aws:kinesis", "kinesis": {}}]}`:                                                        "neither",
		`[]`: "neither", `"text"`: "neither", viaQueue("text"): "neither", viaQueue("{}"): "neither",
	} {
		_, err := p.changedKeys(payload)
		p.fails(err, guard.ErrInvalid, text)
	}
	for encoded, keyURL := range map[string]string{"day%3D1/": "s3://bucket/day=1/a", "my+files/": "s3://bucket/my files/a"} {
		_, err := p.process().S3Changes("s3://bucket/"+encoded, nil).Invoke(t.Context(), []byte(notification("aws:s3", "ObjectCreated:Put", "bucket", encoded+"a")))
		p.fails(err, guard.ErrInvalid, keyURL)
	}
	for url, text := range map[string]string{"s3://bucket": "overlap", "s3://bucket/out": "overlap", outputs + "in/": "overlap", inputs + "*.png": "wildcards", inputs + "\r": "invisible", "in/": "inputs"} {
		_, err := p.process().S3Changes(url, nil).Invoke(t.Context(), []byte("{}"))
		p.fails(err, guard.ErrInvalid, text)
	}
}

// NewWorker finds the counter in the bucket, although it is given no issuer.
func TestWorkerWithItemsInTheBucket(t *testing.T) {
	p := newWorkplace(t)
	store := front.Unseal(p.local.Store("bucket"))
	_, err := issuer.InitShared(t.Context(), engine.New(store, nil), issuer.NewS3(store, ""), scopename.Of(outputs), issuer.SharedOptions{Owns: []string{outputs}})
	p.check(err)

	_, err = p.changedKeys(notification("minio:s3", "s3:ObjectCreated:Put", "bucket", "in/a"))
	p.check(err)
	p.holds("out/k", "in/a")
	p.check(p.process().Do(t.Context(), func(ctx context.Context, older *s3fence.Job) error {
		p.check(p.process().Do(ctx, func(_ context.Context, newer *s3fence.Job) error {
			p.write(newer, "out/k", missing, guard.Removed)
			return nil
		}))
		p.write(older, "out/k", "older", worker.Superseded)
		return nil
	}))
	p.holds("out/k", missing)

	_, err = p.process().Begin(t.Context(), "event")
	p.fails(err, guard.ErrUnsupported, "keeps its counter in a bucket")
}
