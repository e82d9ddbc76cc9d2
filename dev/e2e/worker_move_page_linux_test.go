//go:build unix

package e2e

import (
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// A movingFunction has an embedded store, on which it follows the reference's steps for the move to a URL scope.
type movingFunction struct {
	runner
	local *localstack.Local
	steps string
}

func aMovingFunction(t *testing.T) movingFunction {
	tier.Second(t)
	f := movingFunction{runner: newRunner(t)}
	f.steps = submatch(t, `(?s)## Moving to a URL scope(.*?)\n## `, readDocs(t, "docs/reference/named-workers.md"))
	f.env = append(f.env, "S3FENCE_LOCAL="+filepath.Join(f.dir, "store"))
	f.local = f.open(nil)
	return f
}

func (f movingFunction) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f movingFunction) open(opts *localstack.Options) *localstack.Local {
	l, err := localstack.Open(filepath.Join(f.dir, "store"), opts)
	f.check(err)
	f.t.Cleanup(func() { _ = l.Close() })
	return l
}

// age makes an object five minutes older.
func (f movingFunction) age(key string) {
	store := front.Unseal(f.open(&localstack.Options{Now: func() time.Time { return time.Now().Add(-5 * time.Minute) }}).Store("bucket"))
	o, r, err := store.Get(f.t.Context(), key, engine.ReadOptions{})
	f.check(err)
	body, err := io.ReadAll(r)
	f.check(errors.Join(err, r.Close()))
	_, err = store.Put(f.t.Context(), key, engine.PutRequest{Condition: engine.IfMatch(o.ETag), Body: engine.Bytes(body), Headers: o.Headers})
	f.check(err)
}

// finishes creates the new scope, whose worker must replace out/a.
func (f movingFunction) finishes() {
	f.shell(0, regexp.MustCompile("s3fence init[^`]*").FindString(f.steps))
	w, err := s3fence.NewWorker(nil, "s3://bucket/out/", &s3fence.WorkerOptions{Embedded: f.local})
	f.check(err)
	job, err := w.Begin(f.t.Context(), "after the move")
	f.check(err)
	if res, err := job.Put(f.t.Context(), "out/a", s3fence.Bytes([]byte("new")), nil); res.Outcome != guard.Replaced {
		f.t.Errorf("the first write is %q: %v", res.Outcome, err)
	}
}

func TestStepsOfTheMoveFromANamedWorker(t *testing.T) {
	t.Parallel()
	f := aMovingFunction(t)
	ctx := t.Context()
	f.shell(0, blockOf(t, "docs/reference/named-workers.md", "Setting up a named worker", "sh"))
	job, err := worker.New(guard.New(f.local.Store("bucket"), nil), f.local, "convert", nil).Begin(ctx, "before the move")
	f.check(err)
	_, err = job.Put(ctx, "out/a", s3fence.Bytes([]byte("old")), nil)
	f.check(err)
	_, err = job.Delete(ctx, "out/deleted", nil)
	f.check(err)

	leave := regexp.MustCompile("s3fence leave --scope.*").FindString(f.steps) + " --yes --no-wait"
	f.shell(17, leave)
	f.age(".s3fence/scopes/convert.json")
	f.shell(0, leave)
	if keys := keysUnder(t, front.Unseal(f.local.Store("bucket")), "out/"); len(keys) != 1 {
		t.Errorf("want only out/a, got %q", keys)
	}
	f.finishes()
}

func TestStepsOfTheMoveFromFileScopes(t *testing.T) {
	t.Parallel()
	f := aMovingFunction(t)
	owner, err := s3fence.Own(t.Context(), nil, "s3://bucket/out/a", &s3fence.Options{Embedded: f.local, File: true})
	f.check(err)
	_, err = owner.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("bucket"), Key: new("out/a"), Body: strings.NewReader("old")})
	f.check(errors.Join(err, owner.Close()))
	f.shell(0, submatch(t, "`(s3fence leave -r .*?)`", f.steps)+" --yes")
	f.finishes()
}
