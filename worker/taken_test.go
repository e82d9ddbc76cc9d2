package worker_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

// everyWrite has each way in which a job can write the manifest's key of a dataset.
var everyWrite = map[string]func(ctx context.Context, j *worker.Job, dataset string) (guard.Result, error){
	"put": func(ctx context.Context, j *worker.Job, dataset string) (guard.Result, error) {
		return j.Put(ctx, publish.ManifestKey(dataset), engine.Bytes([]byte("text")), nil)
	},
	"stream": func(ctx context.Context, j *worker.Job, dataset string) (guard.Result, error) {
		return j.PutStream(ctx, publish.ManifestKey(dataset), strings.NewReader("text"), nil)
	},
	"publish": func(ctx context.Context, j *worker.Job, dataset string) (guard.Result, error) {
		set, err := j.Publish(ctx, dataset, oneFile("a"), nil)
		return set.Result, err
	},
	"update": func(ctx context.Context, j *worker.Job, dataset string) (guard.Result, error) {
		return j.Update(ctx, publish.ManifestKey(dataset), func([]byte) ([]byte, error) { return []byte("text"), nil }, nil)
	},
}

// writesDataset checks that the job's write of this kind is stored.
func writesDataset(t *testing.T, store engine.Store, j *worker.Job, kind string) {
	t.Helper()
	res, err := everyWrite[kind](t.Context(), j, kind)
	obj, _ := store.Head(t.Context(), publish.ManifestKey(kind), engine.HeadOptions{})
	if err != nil || obj.Metadata[engine.RecordKey] != res.Record.String() {
		t.Errorf("the %s of event %s is not stored: %q, %v", kind, j.Event(), res.Outcome, err)
	}
}

func TestRedeliveryWritesATakenOutputAgain(t *testing.T) {
	t.Parallel()
	w, g, _ := open(t)
	for kind := range everyWrite {
		for range 2 {
			writesDataset(t, g.Store(), begin(t, w, "A"), kind)
			check(t, g.Store().Delete(t.Context(), publish.ManifestKey(kind)))
		}
	}
	for range 2 {
		job := begin(t, w, "A")
		put(t, job, "status", "begun", nil, engine.Created)
		put(t, job, "status", "done", &guard.PutOptions{Sequence: 2}, engine.Replaced)
		check(t, g.Store().Delete(t.Context(), "status"))
	}
}

func TestStreamGoesOnAfterItsOutputWasTaken(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(c.put, numbered(2, 3, 4)...)
		check(c.T, c.g.Store().Delete(c.Context(), "out"))
		c.deliver(c.put, numbered(2, 3, 4, 2)...)
		c.holds("out", "4", engine.Created, engine.Replaced, engine.Replaced, superseded)

		// After a rewind, the highest token is an earlier record's, and must not drop a later one.
		check(c.T, c.g.Store().Delete(c.Context(), "out"))
		c.deliver(c.put, numbered(1)...)
		check(c.T, c.g.Store().Delete(c.Context(), "out"))
		c.deliver(c.put, numbered(4)...)
		c.holds("out", "4", engine.Created)
	})
}

// The second call of an overtaken record's handler reaches the taken output.
func TestOvertakenRecordWritesATakenOutput(t *testing.T) {
	consumers(t, func(c *consumer) {
		both := func(ctx context.Context, j *worker.Job, name string) error {
			if err := c.put(ctx, j, name); err != nil {
				return err
			}
			return c.putAt(ctx, j, "taken", name, 0)
		}
		c.deliver(func(context.Context, *worker.Job, string) error { return nil }, numbered(2)...)
		c.deliver(both, numbered(1)...)
		check(c.T, c.g.Store().Delete(c.Context(), "taken"))
		c.deliver(both, numbered(2)...)
		c.holds("taken", "2")
	}, "kinesis")
}

// A paused create lands above the delete marker of a newer output.
func TestServersNewEventAfterALateCreate(t *testing.T) {
	t.Parallel()
	b := newVersionedBucket(t)
	warm := b.process()
	for kind := range everyWrite {
		key := publish.ManifestKey(kind)
		paused := newWorker(ordinaryGuard(&delayed{b.Store, func() {
			put(t, begin(t, warm, kind+" taken"), key, "taken", nil, engine.Created)
			check(t, b.Delete(t.Context(), key))
		}}), b.issuer, "scope", quiet)
		put(t, begin(t, paused, kind+" late"), key, "late", nil, engine.Created)
		writesDataset(t, b.Store, begin(t, warm, kind+" new"), kind)
	}
}

// As with Options.Concurrency, another job of the process overtakes an update. A consumer takes that output.
func TestUpdateAfterARivalsOutputWasTaken(t *testing.T) {
	t.Parallel()
	w, g, _ := open(t)
	rival := sync.OnceFunc(func() {
		update(t, begin(t, w, "B"), "k", "B", nil)
		check(t, g.Store().Delete(t.Context(), "k"))
	})
	_, err := begin(t, w, "A").Update(t.Context(), "k", func([]byte) ([]byte, error) {
		rival()
		return []byte("A"), nil
	}, nil)
	check(t, err)
	if got := read(t, g, "k"); got != "A" {
		t.Errorf("it holds %q", got)
	}
}
