package worker_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// A versionedBucket is on MinIO without KMS, and has its counter in dynalite.
type versionedBucket struct {
	guard.Store
	issuer *issuer.DynamoDB
}

func newVersionedBucket(t *testing.T) versionedBucket {
	serverstest.Require(t, "minio", "dynalite")
	minio := serverstest.SharedMinIONoKMS(t)
	client := serverstest.S3Client(minio)
	name := serverstest.Name(t)
	_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name})
	check(t, err)
	serverstest.KeepVersions(t, minio, name)
	iss, _, _ := onDynalite(t)
	return versionedBucket{s3store.New(client, name, nil), iss}
}

// process returns a worker that remembers nothing.
func (b versionedBucket) process() *worker.Worker {
	return worker.New(ordinaryGuard(b.Store), b.issuer, "scope", quiet)
}

// A plain delete leaves the marker that a lifecycle rule would.
func TestServersExpiredOutput(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newVersionedBucket(t)
	for key, c := range map[string]struct {
		write func(job *worker.Job, key string, adopt bool) (guard.Result, error)
		want  guard.Outcome
		holds string
	}{
		"put": {func(job *worker.Job, key string, adopt bool) (guard.Result, error) {
			return job.Put(ctx, key, guard.Bytes([]byte(job.Event()+job.Stamp())), &guard.PutOptions{Adopt: adopt})
		}, guard.Created, "newer"},
		"create-only": {func(job *worker.Job, key string, adopt bool) (guard.Result, error) {
			return job.Put(ctx, key, guard.Bytes([]byte(job.Event()+job.Stamp())), &guard.PutOptions{Adopt: adopt, CreateOnly: true})
		}, guard.Created, "newer"},
		"large": {func(job *worker.Job, key string, adopt bool) (guard.Result, error) {
			return job.Put(ctx, key, guard.Bytes([]byte(strings.Repeat("same", 7<<18))), &guard.PutOptions{Adopt: adopt})
		}, guard.Created, "same"},
		"delete": {func(job *worker.Job, key string, adopt bool) (guard.Result, error) {
			return job.Delete(ctx, key, &guard.DeleteOptions{Adopt: adopt})
		}, guard.Removed, "s3fence_tombstone"},
	} {
		t.Run(key, func(t *testing.T) {
			deliver := func(w *worker.Worker, event string, adopt bool, want guard.Outcome, wantErr error) guard.Result {
				t.Helper()
				job, err := w.Begin(ctx, event)
				check(t, err)
				res, err := c.write(job, key, adopt)
				if res.Outcome != want || !errors.Is(err, wantErr) {
					t.Fatalf("event %s: %q, %v; want %q, %v", event, res.Outcome, err, want, wantErr)
				}
				if err != nil && !strings.Contains(err.Error(), "set Adopt") {
					t.Errorf("no cure in %v", err)
				}
				return res
			}
			warm := b.process()
			_, err := warm.Begin(ctx, "older")
			check(t, err)
			first := deliver(warm, "first", false, c.want, nil)
			check(t, b.Delete(ctx, key))
			for _, w := range []*worker.Worker{warm, b.process()} {
				deliver(w, "older", true, worker.Superseded, nil)
				deliver(w, "first", true, worker.Kept, nil)
				deliver(w, "newer", false, "", guard.ErrFenceLost)
			}
			if again := deliver(b.process(), "newer", true, c.want, nil); again.ETag == first.ETag {
				t.Errorf("the ETag %s has come back", again.ETag)
			}
			deliver(warm, "first", true, worker.Superseded, nil)
			check(t, b.Delete(ctx, key))
			deliver(warm, "newer still", true, c.want, nil)

			_, body, err := b.Get(ctx, key, guard.ReadOptions{})
			check(t, err)
			defer body.Close()
			if got, err := io.ReadAll(body); err != nil || !strings.Contains(string(got), c.holds) {
				t.Errorf("a plain reader gets %.200q, %v", got, err)
			}
		})
	}
}

// The expired output still shows which records of its stream come too late, although their tokens are higher.
func TestServersExpiredOutputOfAStream(t *testing.T) {
	t.Parallel()
	b := newVersionedBucket(t)
	deliver := func(offset int64, want guard.Outcome) {
		t.Helper()
		var res guard.Result
		err := b.process().Kafka(nil, func(ctx context.Context, job *worker.Job, _ events.KafkaRecord) (err error) {
			res, err = job.Put(ctx, "key", guard.Bytes([]byte(job.Stamp())), &guard.PutOptions{Adopt: true})
			return err
		})(t.Context(), events.KafkaEvent{Records: map[string][]events.KafkaRecord{"orders-0": {{Topic: "orders", Offset: offset}}}})
		if err != nil || res.Outcome != want {
			t.Fatalf("offset %d: %q, %v; want %q", offset, res.Outcome, err, want)
		}
	}
	deliver(2, guard.Created)
	check(t, b.Delete(t.Context(), "key"))
	deliver(1, worker.Superseded)
	deliver(3, guard.Created)
}

func TestServersExpiredOutputIsUpdated(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newVersionedBucket(t)
	update := func() error {
		job, err := b.process().Begin(ctx, "event")
		check(t, err)
		_, err = job.Update(ctx, "key", func(old []byte, stamp string) ([]byte, error) {
			if old != nil {
				t.Errorf("the deleted bytes are back: %q", old)
			}
			return []byte(stamp), nil
		}, &guard.PutOptions{Adopt: true})
		return err
	}
	for range 2 {
		check(t, update())
		check(t, b.Delete(ctx, "key"))
	}

	// The counter is behind a number that only a hidden version has.
	id, n, err := b.issuer.Peek(ctx, "scope")
	check(t, err)
	ahead, err := guard.NewToken(id, "scope", n+20)
	check(t, err)
	_, err = guard.New(b.Store, nil).Delete(ctx, ahead, "key", &guard.DeleteOptions{Adopt: true, Absent: true})
	check(t, err)
	check(t, b.Delete(ctx, "key"))
	if err := update(); !errors.Is(err, guard.ErrIssuerRefuses) {
		t.Errorf("with a restored counter: %v", err)
	}
}

func TestServersExpiredManifest(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newVersionedBucket(t)
	_, err := begin(t, b.process(), "A").Publish(ctx, "set", oneFile("A"), nil)
	check(t, err)
	check(t, b.Delete(ctx, publish.ManifestKey("set")))
	job := begin(t, b.process(), "B")
	_, err = job.Publish(ctx, "set", oneFile("B"), nil)
	failsWith(t, err, guard.ErrFenceLost, "publish.Options")

	adopt := &publish.Options{Adopt: true}
	unreadable := []publish.File{{Name: "a", Open: func() (guard.Body, func() error, error) { return guard.Body{}, nil, errHandler }}}
	_, err = job.Publish(ctx, "set", unreadable, adopt)
	failsWith(t, err, errHandler, "")
	// The retry is delivered twice, and one delivery overtakes the other.
	slow := worker.New(ordinaryGuard(&delayed{b.Store, func() {
		if set, err := begin(t, b.process(), "B").Publish(ctx, "set", oneFile("B"), adopt); err != nil || set.Outcome != guard.Created {
			t.Errorf("the retry: %q, %v", set.Outcome, err)
		}
	}}), b.issuer, "scope", quiet)
	if set, err := begin(t, slow, "B").Publish(ctx, "set", oneFile("late"), adopt); err != nil || set.Outcome != worker.Kept {
		t.Errorf("the slower delivery: %q, %v", set.Outcome, err)
	}
	g := ordinaryGuard(b.Store)
	set, err := publish.New(g).Resolve(ctx, "set", nil)
	check(t, err)
	if got := read(t, g, set.Files[0].Key("set")); got != "B" {
		t.Errorf("the dataset holds %q", got)
	}
}
