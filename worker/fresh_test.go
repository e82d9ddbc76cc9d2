package worker_test

import (
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

func fresh(t *testing.T, j *worker.Job) *worker.Job {
	t.Helper()
	f, err := j.Fresh(t.Context())
	check(t, err)
	return f
}

func TestFreshConditions(t *testing.T) {
	w, g, _ := open(t)
	createOnly := &guard.PutOptions{CreateOnly: true}
	pausedA := fresh(t, begin(t, w, "A"))
	pausedB := fresh(t, begin(t, w, "B"))
	put(t, fresh(t, begin(t, w, "A")), "k", "first", createOnly, engine.Created)
	put(t, fresh(t, begin(t, w, "A")), "k", "again", createOnly, worker.Kept)
	failsWith(t, putError(t, fresh(t, begin(t, w, "B")), "k", createOnly), engine.ErrExists, "")
	failsWith(t, putError(t, pausedB, "k", createOnly), engine.ErrExists, "job.Fresh")
	for _, paused := range []*worker.Job{pausedA, pausedB} {
		failsWith(t, putError(t, paused, "k", &guard.PutOptions{IfETag: "old"}), engine.ErrPreconditionFailed, "job.Fresh")
		_, err := paused.Delete(t.Context(), "k", &guard.DeleteOptions{IfETag: "old"})
		failsWith(t, err, engine.ErrStale, "job.Fresh")
	}
	_, err := fresh(t, begin(t, w, "C")).Delete(t.Context(), "deleted", nil)
	check(t, err)
	failsWith(t, putError(t, pausedB, "deleted", createOnly), engine.ErrPreconditionFailed, "job.Fresh")
	put(t, pausedA, "k", "late", createOnly, worker.Kept)
	put(t, pausedB, "k", "late", nil, worker.Superseded)
	if got := read(t, g, "k"); got != "first" {
		t.Errorf("the key holds %q", got)
	}
}

func TestNewTokenOfARestoredCounterIsRefused(t *testing.T) {
	for _, take := range takesOfNewTokens {
		w, g, l := open(t)
		old := begin(t, w, "old")
		repeating := hooked(l, func(string) (engine.Token, error) { return old.Token(), nil })
		failsWith(t, take(t.Context(), begin(t, newWorker(g, repeating, "scope", quiet), "old")), engine.ErrIssuerRefuses, "reconcile")
	}
}

// takesOfNewTokens are the ways in which a job takes another token.
var takesOfNewTokens = map[string]func(context.Context, *worker.Job) error{
	"Fresh": func(ctx context.Context, j *worker.Job) error {
		_, err := j.Fresh(ctx)
		return err
	},
	"Update": func(ctx context.Context, j *worker.Job) error {
		_, err := j.Update(ctx, "k", appending("x"), nil)
		return err
	},
}

func TestOneKindOfTokenForAKey(t *testing.T) {
	w, _, _ := open(t)
	second := &guard.PutOptions{Sequence: 2}
	job := begin(t, w, "A")
	put(t, job, "own", "1", nil, engine.Created)
	failsWith(t, putError(t, fresh(t, job), "own", second), engine.ErrInvalid, "never in those ways")
	_, err := job.Update(t.Context(), "own", appending("2"), nil)
	failsWith(t, err, engine.ErrInvalid, "never in those ways")

	put(t, job, "fresh", "1", &guard.PutOptions{DryRun: true}, engine.Created)
	put(t, fresh(t, fresh(t, job)), "fresh", "1", nil, engine.Created)
	failsWith(t, putError(t, job, "fresh", second), engine.ErrInvalid, "never in those ways")

	early := fresh(t, job)
	update(t, early, "updated", "1", nil)
	failsWith(t, putError(t, job, "updated", second), engine.ErrInvalid, "never in those ways")
	failsWith(t, putError(t, early, "updated", second), engine.ErrInvalid, "fresh job again")
	put(t, fresh(t, job), "fresh", "2", nil, engine.Replaced)
	failsWith(t, putError(t, early, "fresh", nil), engine.ErrInvalid, "fresh job again")
	put(t, fresh(t, job), "updated", "2", nil, engine.Replaced)
}

// afterFresh returns h with a fresh job.
func afterFresh(h recordHandler) recordHandler {
	return func(ctx context.Context, j *worker.Job, name string) error {
		j, err := j.Fresh(ctx)
		if err != nil {
			return err
		}
		return h(ctx, j, name)
	}
}

func TestFreshKeepsAStreamsOrder(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(afterFresh(c.put), numbered(2, 1)...)
		c.holds("out", "2", engine.Created, superseded)

		// Record 3 overtakes the fresh job of record 4, whose handler drops the error.
		calls := 0
		c.deliver(afterFresh(func(ctx context.Context, j *worker.Job, name string) error {
			calls++
			if calls == 1 {
				c.deliver(afterFresh(c.put), numbered(3)...)
			}
			_ = c.put(ctx, j, name)
			return nil
		}), numbered(4)...)
		c.holds("out", "4", engine.Replaced, engine.Replaced)
	})
}

func TestFreshConditionFailsInAStream(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(afterFresh(func(_ context.Context, j *worker.Job, _ string) error {
			c.deliver(afterFresh(c.put), numbered(1)...)
			failsWith(c.T, putError(c.T, j, "out", &guard.PutOptions{IfETag: "old"}), engine.ErrPreconditionFailed, "job.Fresh")
			return nil
		}), numbered(2)...)
	}, "kafka")
}

// Another delivery of an aggregate's first user record overtakes the fresh job of its second.
func TestFreshKeepsAnAggregatesOrder(t *testing.T) {
	consumers(t, func(c *consumer) {
		calls := 0
		c.deliverBatch(afterFresh(func(ctx context.Context, j *worker.Job, name string) error {
			calls++
			if calls == 2 {
				c.deliverBatch(afterFresh(c.put), unpacked(1, "a"))
			}
			return c.put(ctx, j, name)
		}), unpacked(1, "a", "b"))
		c.holds("out", "b")

		// A late delivery of the first does not undo the second.
		c.deliverBatch(afterFresh(c.put), unpacked(1, "a"))
		c.holds("out", "b", superseded)
	}, "kinesis")
}

func TestWarningsNameFreshAndUpdate(t *testing.T) {
	w, warnings := withoutKMS(t)
	var old *worker.Job // only a source that orders its events allows IfETag
	viaKafka(t.Context(), w, numbered(1)[0], func(_ context.Context, j *worker.Job, _ string) error {
		old = j
		return nil
	})
	begin(t, w, "old")
	for _, key := range []string{"a", "b"} {
		put(t, begin(t, w, "new"), key, "1", nil, engine.Created)
		put(t, begin(t, w, "new"), key, "2", nil, worker.Kept)
		put(t, begin(t, w, "old"), key, "3", nil, worker.Superseded)
	}
	if warnings.Len() > 0 {
		t.Fatalf("it has warned too early: %s", warnings)
	}
	for _, key := range []string{"a", "b"} {
		put(t, old, key, "3", &guard.PutOptions{IfETag: "x"}, worker.Superseded)
		retry := begin(t, w, "new")
		put(t, retry, key, "2", nil, worker.Kept)
		put(t, retry, key+".sum", "of 2", nil, engine.Created)
	}
	for _, cure := range []string{"job.Update", "job.Fresh"} {
		if strings.Count(warnings.String(), cure) != 1 {
			t.Errorf("want one warning with %s:\n%s", cure, warnings)
		}
	}
}
