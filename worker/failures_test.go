package worker_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

type failingAt struct{ err error }

func (f failingAt) ReadAt([]byte, int64) (int, error) { return 0, f.err }

func TestAnotherCallsRefusalIsNoOutcome(t *testing.T) {
	w, _ := withoutKMS(t)
	ctx := t.Context()
	for _, key := range []string{"other", "k"} { // the second is a stale read of the output itself
		stale := &engine.Refusal{Reason: engine.ErrStale, Key: key, Held: &engine.Record{Number: 9}, Offered: engine.Record{Number: 8}}
		j := begin(t, w, "A")
		fails := func(res guard.Result, err error) {
			t.Helper()
			if !errors.Is(err, stale) || res.Outcome != "" {
				t.Errorf("outcome %q, %v", res.Outcome, err)
			}
		}
		fails(j.Put(ctx, "k", engine.ReaderAt(failingAt{stale}, 1), nil))
		fails(j.PutStream(ctx, "k", iotest.ErrReader(stale), nil))
		fails(j.PutStream(ctx, "k", io.MultiReader(bytes.NewReader(make([]byte, 9<<20)), iotest.ErrReader(stale)), nil))

		for _, open := range []func() (engine.Body, func() error, error){
			func() (engine.Body, func() error, error) { return engine.Body{}, nil, stale },
			func() (engine.Body, func() error, error) { return engine.Body{}, func() error { return stale }, nil },
		} {
			set, err := j.Publish(ctx, "set", []publish.File{{Name: "f", Open: open}}, nil)
			fails(set.Result, err)
		}

		group, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		set, err := j.Publish(group, "set", []publish.File{{Name: "f", Open: func() (engine.Body, func() error, error) {
			cancel(stale) // as an errgroup does
			return engine.Body{}, nil, nil
		}}}, nil)
		if !errors.Is(err, context.Canceled) || errors.Is(err, stale) || set.Outcome != "" {
			t.Errorf("cancelled: outcome %q, %v", set.Outcome, err)
		}
	}
}

func TestIgnoredFailureFailsTheEvent(t *testing.T) {
	broken := errors.New("broken disk")
	bad := engine.ReaderAt(failingAt{broken}, 1)
	good := engine.Bytes([]byte("x"))
	cases := map[string]struct {
		handle func(context.Context, *worker.Job)
		want   string
	}{
		"Put":       {want: "broken disk", handle: func(ctx context.Context, j *worker.Job) { j.Put(ctx, "out", bad, nil) }},
		"PutStream": {want: "broken disk", handle: func(ctx context.Context, j *worker.Job) { j.PutStream(ctx, "out", bad.Reader(), nil) }},
		"fresh":     {want: "broken disk", handle: func(ctx context.Context, j *worker.Job) { fresh(t, j).Put(ctx, "out", bad, nil) }},
		"Delete":    {want: "invalid", handle: func(ctx context.Context, j *worker.Job) { j.Delete(ctx, "out", &guard.DeleteOptions{Sequence: -1}) }},
		"Publish":   {want: "append", handle: func(ctx context.Context, j *worker.Job) { j.Publish(ctx, "out", nil, &publish.Options{Append: true}) }},
		"Update":    {want: "condition", handle: func(ctx context.Context, j *worker.Job) { j.Update(ctx, "out", nil, &guard.PutOptions{IfETag: "e"}) }},
		"a retry": {handle: func(ctx context.Context, j *worker.Job) {
			key := "retried/" + rand.Text()
			j.Put(ctx, key, bad, nil)
			j.Put(ctx, key, good, nil)
		}},
		"CreateOnly": {handle: func(ctx context.Context, j *worker.Job) {
			j.Put(ctx, "old", good, &guard.PutOptions{CreateOnly: true})
		}},
		"IfETag": {handle: func(ctx context.Context, j *worker.Job) {
			fresh(t, j).Put(ctx, "old", good, &guard.PutOptions{IfETag: "e"})
		}},
		"another key": {want: "broken disk", handle: func(ctx context.Context, j *worker.Job) {
			j.Put(ctx, "out", bad, nil)
			j.Put(ctx, "other", good, nil)
		}},
		"then a failed condition": {want: "broken disk", handle: func(ctx context.Context, j *worker.Job) {
			j.Put(ctx, "old", bad, nil)
			j.Put(ctx, "old", good, &guard.PutOptions{CreateOnly: true})
		}},
		"then another update": {want: "condition", handle: func(ctx context.Context, j *worker.Job) {
			j.Update(ctx, "set", nil, &guard.PutOptions{CreateOnly: true})
			update(t, j, "set", "another change", nil)
		}},
		"accepted": {handle: func(ctx context.Context, j *worker.Job) {
			_, first := j.Put(ctx, "out", bad, nil)
			_, second := fresh(t, j).Put(ctx, "other", bad, nil)
			j.Accept(fmt.Errorf("optional outputs: %w", errors.Join(first, second)))
			j.Accept(nil)
		}},
		"only one is accepted": {want: "bucket/out", handle: func(ctx context.Context, j *worker.Job) {
			j.Put(ctx, "out", bad, nil)
			_, err := j.Put(ctx, "other", bad, nil)
			j.Accept(err)
			j.Accept(broken)
		}},
		"a dry run": {handle: func(ctx context.Context, j *worker.Job) {
			j.Put(ctx, "out", bad, &guard.PutOptions{DryRun: true, Sequence: -1})
		}},
		"a declined update": {handle: func(ctx context.Context, j *worker.Job) {
			j.Update(ctx, "out", func([]byte) ([]byte, error) { return nil, broken }, nil)
		}},
	}
	for name, c := range cases {
		w, _, _ := open(t)
		put(t, begin(t, w, "first"), "old", "old", nil, engine.Created)
		for job, handle := range map[string]func(context.Context, *worker.Job){
			"its job": func(_ context.Context, j *worker.Job) { c.handle(t.Context(), j) },
			"Begin's job": func(ctx context.Context, j *worker.Job) {
				own, err := w.Begin(ctx, j.Event())
				check(t, err)
				c.handle(t.Context(), own)
			},
		} {
			for source, handler := range lambdaHandlers(w, func(ctx context.Context, j *worker.Job, _ string) error {
				handle(ctx, j)
				return nil
			}) {
				_, err := handler.Invoke(t.Context(), []byte(payloads[source]))
				if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
					t.Errorf("%s, in %s with %s: %v", name, source, job, err)
				}
			}
		}
	}
}

func TestWriteInProgressFailsTheEvent(t *testing.T) {
	w, _, _ := open(t)
	body, producer := io.Pipe()
	var writing sync.WaitGroup
	err := w.EventBridge(func(ctx context.Context, j *worker.Job, _ events.EventBridgeEvent) error {
		writing.Go(func() { j.PutStream(ctx, "out", body, nil) })
		_, err := producer.Write([]byte("the write has begun"))
		return err
	})(t.Context(), events.EventBridgeEvent{ID: "A"})
	producer.Close()
	writing.Wait()
	failsWith(t, err, engine.ErrInvalid, "wait for all writes")
}

// Only the second call of an overtaken record's handler decides the result, even if that call writes nothing.
func TestOvertakenCallIsForgotten(t *testing.T) {
	create := func(ctx context.Context, j *worker.Job, name string) error {
		_, err := j.Put(ctx, "out", engine.Bytes([]byte(name)), &guard.PutOptions{CreateOnly: true})
		if errors.Is(err, engine.ErrExists) {
			return nil
		}
		return err
	}
	consumers(t, func(c *consumer) {
		records := numbered(1, 2)
		c.try(records[1], func(context.Context, *worker.Job, string) error { return errors.New("it only takes its token") })
		c.deliver(create, records...)
		c.holds("out", "1")
	})
}
