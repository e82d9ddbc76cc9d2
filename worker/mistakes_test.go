package worker_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

// jobWrites are the ways in which a job writes a key.
var jobWrites = map[string]func(context.Context, *worker.Job, string) (guard.Result, error){
	"Put": func(ctx context.Context, j *worker.Job, key string) (guard.Result, error) {
		return j.Put(ctx, key, engine.Bytes([]byte("text")), nil)
	},
	"PutStream": func(ctx context.Context, j *worker.Job, key string) (guard.Result, error) {
		return j.PutStream(ctx, key, strings.NewReader("text"), nil)
	},
	"Delete": func(ctx context.Context, j *worker.Job, key string) (guard.Result, error) {
		return j.Delete(ctx, key, nil)
	},
	"Update": func(ctx context.Context, j *worker.Job, key string) (guard.Result, error) {
		return j.Update(ctx, key, appending("text"), nil)
	},
	"Publish": func(ctx context.Context, j *worker.Job, key string) (guard.Result, error) {
		set, err := j.Publish(ctx, key, oneFile("text"), nil)
		return set.Result, err
	},
}

func TestURLAsAKeyIsRefused(t *testing.T) {
	for name, write := range jobWrites {
		w, g, _ := open(t)
		for _, key := range []string{"s3://bucket/a", "S3://bucket/a"} {
			_, err := write(t.Context(), begin(t, w, "event"), key)
			failsWith(t, err, engine.ErrInvalid, "remove s3://BUCKET/")
			if _, err := g.Stat(t.Context(), key); !errors.Is(err, engine.ErrNotFound) {
				t.Errorf("%s has written %s: %v", name, key, err)
			}
		}
		_, err := write(t.Context(), begin(t, w, "event"), "from/s3://bucket/a")
		check(t, err)
	}
}

func TestUpdateThatReturnsNilIsRefused(t *testing.T) {
	w, g, _ := open(t)
	returning := func(key string, body []byte) error {
		_, err := begin(t, w, "second").Update(t.Context(), key, func([]byte) ([]byte, error) { return body, nil }, nil)
		return err
	}
	update(t, begin(t, w, "first"), "k", " and more", nil)
	failsWith(t, returning("k", nil), engine.ErrInvalid, "[]byte{} to empty it")
	failsWith(t, returning("missing", nil), engine.ErrInvalid, "[]byte{} to empty it")
	if got := read(t, g, "k"); got != "nil and more" {
		t.Errorf("the object holds %q", got)
	}
	check(t, returning("k", []byte{}))
	if got := read(t, g, "k"); got != "" {
		t.Errorf("the emptied object holds %q", got)
	}
}

func TestIfETagNeedsAnOrderedSource(t *testing.T) {
	w, _, _ := open(t)
	writes := func(ctx context.Context, j *worker.Job) []error {
		_, put := j.Put(ctx, "missing", engine.Bytes(nil), &guard.PutOptions{IfETag: "e"})
		_, stream := j.PutStream(ctx, "missing", strings.NewReader("text"), &guard.PutOptions{IfETag: "e"})
		_, deleted := j.Delete(ctx, "missing", &guard.DeleteOptions{IfETag: "e"})
		return []error{put, stream, deleted}
	}
	want := func(ctx context.Context, source string, j *worker.Job, allowed bool) {
		for _, err := range writes(ctx, j) {
			if refused := errors.Is(err, engine.ErrInvalid) && strings.Contains(err.Error(), "job.Update"); refused == allowed {
				t.Errorf("%s: %v", source, err)
			}
		}
	}
	for source, allowed := range map[string]bool{
		"S3": false, "S3ViaSQS": false, "SQS": false, "EventBridge": false, "Kinesis": true, "DynamoDB": true, "Kafka": true,
	} {
		_, err := lambdaHandlers(w, func(ctx context.Context, j *worker.Job, _ string) error {
			want(ctx, source, j, allowed)
			return errHandler
		})[source].Invoke(t.Context(), []byte(payloads[source]))
		failsWith(t, err, errHandler, "")
	}
	reportedAsFailed(t, w.SQS(func(ctx context.Context, j *worker.Job, _ events.SQSMessage) error {
		want(ctx, "FIFO", j, true)
		return nil
	}), batchOf("q.fifo", "a1"))
	j := begin(t, w, "A")
	want(t.Context(), "Begin", j, false)
	want(t.Context(), "Fresh", fresh(t, j), true)
}

func TestOvertakenWriteSaysToReturnItsError(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(func(context.Context, *worker.Job, string) error { return nil }, numbered(2)...)
		c.deliver(c.put, numbered(1)...)
		var first error
		c.deliver(func(ctx context.Context, j *worker.Job, name string) error {
			err := c.put(ctx, j, name)
			if err != nil {
				first = err
				if again := c.put(ctx, j, name); !errors.Is(again, engine.ErrStale) {
					c.Errorf("the repeated write: %v", again)
				}
			}
			return err
		}, numbered(2)...)
		failsWith(c.T, first, engine.ErrStale, "the handler must return this error")
		c.holds("out", "2")
	})
}

func TestMistakesOfAJobWithoutAnEvent(t *testing.T) {
	w, _, _ := open(t)
	_ = w.Do(t.Context(), func(ctx context.Context, j *worker.Job) error { // it fails, since it ignores the errors
		put(t, j, "k", "text", nil, engine.Created)
		_, appended := j.Publish(ctx, "set", nil, &publish.Options{Append: true})
		for _, err := range []error{putError(t, j, "k", nil), putError(t, j, "other", &guard.PutOptions{WriteID: guard.WriteID{1}}), appended} {
			failsWith(t, err, guard.ErrInvalid, "")
			text := err.Error()
			if advice, ok := errors.AsType[engine.GoAdvice](err); ok {
				text += advice[0].Python
			}
			if strings.Contains(text, "event") || strings.Contains(text, "record") {
				t.Errorf("the error is about an event: %s", text)
			}
		}
		return nil
	})
}
