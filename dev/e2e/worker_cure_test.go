//go:build unix

package e2e

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// storeWithShell returns an embedded store, and a function that runs a script on it. The script must succeed.
func storeWithShell(t *testing.T) (*localstack.Local, func(script string)) {
	t.Helper()
	r := newRunner(t)
	dir := filepath.Join(r.dir, "store")
	l, err := localstack.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l, func(script string) {
		t.Helper()
		r.shell(0, script, "S3FENCE_LOCAL="+dir)
	}
}

// Record 2 should never have written or deleted the key. A replay leaves that result, until the manual's command has run.
func TestWorkerCureBeforeAReplay(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, mistake := range []engine.Outcome{engine.Created, guard.Removed} {
		l, shell := storeWithShell(t)
		deliver := func(replay string, offset int64, want engine.Outcome) {
			t.Helper()
			w, err := s3fence.NewWorker(nil, "s3://bucket/out/", &s3fence.WorkerOptions{Embedded: l, Replay: replay})
			if err != nil {
				t.Fatal(err)
			}
			var res guard.Result
			err = w.Kafka(func(ctx context.Context, job *worker.Job, _ events.KafkaRecord) (err error) {
				if want == guard.Removed {
					res, err = job.Delete(ctx, "out/today.txt", nil)
				} else {
					res, err = job.Put(ctx, "out/today.txt", engine.Bytes([]byte(job.Event())), nil)
				}
				return err
			})(t.Context(), events.KafkaEvent{Records: map[string][]events.KafkaRecord{"orders-0": {{Topic: "orders", Offset: offset}}}})
			if err != nil || res.Outcome != want {
				t.Fatalf("after the mistake %q: %q, %v; want %q", mistake, res.Outcome, err, want)
			}
		}
		deliver("", 2, mistake)
		deliver("first", 1, worker.Superseded)
		shell(submatch(t, "`(s3fence rm [^`]*)`", readDocs(t, "docs/reference/events.md")))
		deliver("second", 1, engine.Created)
	}
}
