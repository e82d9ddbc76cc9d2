package worker_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/worker"
)

// jobWrites are the ways in which a job writes a key.
var jobWrites = map[string]func(context.Context, *worker.Job, string) (guard.Result, error){
	"Put": func(ctx context.Context, j *worker.Job, key string) (guard.Result, error) {
		return j.Put(ctx, key, guard.Bytes([]byte("text")), nil)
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

const removeBucket = "remove s3://BUCKET/"

func TestURLAsAKeyGetsOneWarning(t *testing.T) {
	for name, write := range jobWrites {
		w, warnings := withoutKMS(t)
		for _, tt := range []struct {
			key      string
			warnings int
		}{{"from/s3://bucket/a", 0}, {"s3://bucket/a", 1}, {"s3://bucket/b", 1}} {
			_, err := write(t.Context(), begin(t, w, "event"), tt.key)
			if err != nil || strings.Count(warnings.String(), removeBucket) != tt.warnings {
				t.Errorf("%s of %s: %v, with the warnings %q", name, tt.key, err, warnings)
			}
		}
	}
}

func TestURLAsAKeyOnMinIO(t *testing.T) {
	serverstest.Require(t, "minio")
	bucket, stores := onMinIO(t)
	_, _, l := open(t)
	for sdk, store := range stores {
		w := worker.New(ordinaryGuard(store), l, "scope", quiet)
		for name, write := range jobWrites {
			key := sdk + "/" + name
			t.Run(key, func(t *testing.T) {
				j := begin(t, w, key)
				_, err := write(t.Context(), j, "s3://"+bucket+"/"+key)
				failsWith(t, err, guard.ErrRejected, removeBucket)
				_, err = write(t.Context(), j, key)
				check(t, err)
			})
		}
	}
}

func TestUpdateWarnsIfNilEmptiesAnObject(t *testing.T) {
	for _, tt := range []struct {
		name, old string
		body      []byte
		dryRun    bool
		warns     bool
	}{
		{name: "nil", old: "content", warns: true},
		{name: "an empty slice", old: "content", body: []byte{}},
		{name: "a missing object"},
		{name: "a dry run", old: "content", dryRun: true},
	} {
		w, warnings := withoutKMS(t)
		if tt.old != "" {
			update(t, begin(t, w, "first"), "k", tt.old, nil)
		}
		change := func([]byte, string) ([]byte, error) { return tt.body, nil }
		_, err := begin(t, w, "second").Update(t.Context(), "k", change, &guard.PutOptions{DryRun: tt.dryRun})
		if err != nil || strings.Contains(warnings.String(), "returned nil") != tt.warns {
			t.Errorf("%s: %v, with the warnings %q", tt.name, err, warnings)
		}
	}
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
				if again := c.put(ctx, j, name); !errors.Is(again, guard.ErrStale) {
					c.Errorf("the repeated write: %v", again)
				}
			}
			return err
		}, numbered(2)...)
		failsWith(c.T, first, guard.ErrStale, "the handler must return this error")
		c.holds("out", "2")
	})
}
