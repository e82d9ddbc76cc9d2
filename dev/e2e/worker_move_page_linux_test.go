//go:build unix

package e2e

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// A movingFunction has an embedded store, on which it moves from scopes of files to a shared scope.
type movingFunction struct {
	runner
	local *localstack.Local
}

func aMovingFunction(t *testing.T) movingFunction {
	tier.Second(t)
	f := movingFunction{runner: newRunner(t)}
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

// finishes creates the new scope, whose worker must replace out/a.
func (f movingFunction) finishes() {
	f.shell(0, "s3fence init --workers --scope s3://bucket/out/")
	w, err := s3fence.NewWorker(nil, "s3://bucket/out/", &s3fence.WorkerOptions{Embedded: f.local})
	f.check(err)
	job, err := w.Begin(f.t.Context(), "after the move")
	f.check(err)
	if res, err := job.Put(f.t.Context(), "out/a", s3fence.Bytes([]byte("new")), nil); res.Outcome != guard.Replaced {
		f.t.Errorf("the first write is %q: %v", res.Outcome, err)
	}
}

func TestStepsOfTheMoveFromFileScopes(t *testing.T) {
	t.Parallel()
	f := aMovingFunction(t)
	owner, err := s3fence.Own(t.Context(), nil, "s3://bucket/out/a", &s3fence.Options{Embedded: f.local, File: true})
	f.check(err)
	_, err = owner.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("bucket"), Key: new("out/a"), Body: strings.NewReader("old")})
	f.check(errors.Join(err, owner.Close()))
	f.shell(0, "s3fence leave -r --yes s3://bucket/out/")
	f.finishes()
}
