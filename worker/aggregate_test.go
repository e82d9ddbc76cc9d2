package worker_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/worker"
)

func TestAggregateIsWrittenInOrder(t *testing.T) {
	consumers(t, func(c *consumer) {
		batch := unpacked(1, "on", "off", "on")
		c.deliverBatch(c.put, batch)
		c.holds("out", "on", engine.Created, engine.Replaced, engine.Replaced)
		c.deliverBatch(c.put, batch)
		c.holds("out", "on", superseded, superseded, engine.AlreadyApplied)
		c.deliverBatch(c.put, batch[:2])
		c.holds("out", "on", superseded, superseded)
		c.deliverBatch(c.put, append(batch, unpacked(2, "a", "b")...))
		c.deliverBatch(c.put, unpacked(2, "a", "b"))
		c.holds("out", "b", superseded, engine.AlreadyApplied)
	}, "kinesis")
}

// The handler writes its key twice, fails once in between, and skips the records that it has finished.
func TestAggregateAfterAFailure(t *testing.T) {
	consumers(t, func(c *consumer) {
		failsAt := "b"
		finished := make(map[string]bool)
		h := func(ctx context.Context, j *worker.Job, name string) error {
			if finished[name] {
				return nil
			}
			check(c.T, c.putAt(ctx, j, "out", name+" begun", 1))
			if name == failsAt {
				return errHandler
			}
			finished[name] = true
			return c.putAt(ctx, j, "out", name+" done", 2)
		}
		if batchViaKinesis(c.Context(), c.worker(), unpacked(1, "a", "b"), h) {
			c.Error("it was acknowledged")
		}
		failsAt = ""
		c.deliverBatch(h, unpacked(1, "a", "b"))
		c.holds("out", "b done", engine.AlreadyApplied, engine.Replaced)
	}, "kinesis")
}

func TestAggregateDeletesAndPublishes(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliverBatch(func(ctx context.Context, j *worker.Job, name string) error {
			_, err := j.Publish(ctx, "ds", oneFile(name), nil)
			check(c.T, err)
			if name == "delete" {
				return c.note(j.Delete(ctx, "out", nil))
			}
			return c.put(ctx, j, name)
		}, unpacked(1, "a", "delete", "b"))
		c.holds("out", "b", engine.Created, engine.Removed, engine.Created)
		set, err := publish.New(front.Guard(c.g)).Resolve(c.Context(), "ds", nil)
		check(c.T, err)
		c.holds(set.Files[0].Key("ds"), "b")
	}, "kinesis")
}

// User records may have partition keys of their own.
func TestAggregateOvertakenByABackfill(t *testing.T) {
	consumers(t, func(c *consumer) {
		batch := unpacked(4, "a", "b")
		batch[0].key = "a"
		batch[1].key = "b"
		c.deliverBatch(c.put, batch)
		c.deliver(c.put, numbered(1)...)
		c.deliverBatch(c.put, batch)
		c.holds("out", "b", engine.Replaced, engine.Replaced)
		c.deliverBatch(c.put, batch)
		c.holds("out", "b", superseded, worker.Kept)
	}, "kinesis")
}

// Whatever sequences the handler gives, the second record is written or fails.
func TestAggregateWithLargeSequences(t *testing.T) {
	for _, tt := range []struct {
		first, second int64
		holds         string
		err           error
	}{
		{10_000, 1, "b", nil},
		{1_780_000_000, 1_780_000_000, "b", nil},
		{10_001, 1, "a", engine.ErrInvalid},
		{1, engine.MaxSequence, "a", engine.ErrInvalid},
		{1, -1, "a", engine.ErrInvalid},
	} {
		consumers(t, func(c *consumer) {
			sequences := map[string]int64{"a": tt.first, "b": tt.second}
			var err error
			batchViaKinesis(c.Context(), c.worker(), unpacked(1, "a", "b"), func(ctx context.Context, j *worker.Job, name string) error {
				err = c.putAt(ctx, j, "out", name, sequences[name])
				return err
			})
			if !errors.Is(err, tt.err) {
				c.Errorf("sequences %v: %v", sequences, err)
			}
			c.holds("out", tt.holds)
		}, "kinesis")
	}
}

// Record b is first written as the first of a batch, which is how release 0.5.0 writes every user record.
func TestAggregateRedeliveredWithCreateOnly(t *testing.T) {
	consumers(t, func(c *consumer) {
		var err error
		create := func(ctx context.Context, j *worker.Job, name string) error {
			err = c.note(j.Put(ctx, name, engine.Bytes([]byte(name)), &guard.PutOptions{CreateOnly: true}))
			return err
		}
		c.deliverBatch(create, unpacked(1, "a"))
		c.deliverBatch(create, unpacked(1, "b"))
		c.deliverBatch(create, unpacked(1, "a", "b", "c"))
		c.holds("b", "b", engine.AlreadyApplied, worker.Kept, engine.Created)

		for creator, batch := range map[string][]record{
			"another event":       unpacked(2, "d", "b"),
			"another user record": unpacked(3, "e", "e"),
		} {
			for range 2 {
				if batchViaKinesis(c.Context(), c.worker(), batch, create) || !errors.Is(err, engine.ErrExists) {
					c.Errorf("a key that %s has created: %v", creator, err)
				}
			}
		}
	}, "kinesis")
}
