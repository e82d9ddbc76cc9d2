package e2e

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// TestOwnerScripts runs the commands in an exclusive scope, on each kind of store.
func TestOwnerScripts(t *testing.T) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		runScripts(t, "testdata/owner", map[string]string{"S3FENCE_LOCAL": "store", "B": "s3://owned", "HOME_URL": "s3://homes/team", "HIDES": "0"})
	})
	for _, bucket := range []string{"owner-plain", "owner-versioned"} {
		t.Run("MinIO/"+bucket, func(t *testing.T) {
			t.Parallel()
			m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
			makeBuckets(t, m, bucket, bucket+"-home")
			env := serverEnv(m, d)
			env["B"], env["HOME_URL"], env["HIDES"] = "s3://"+bucket, "s3://"+bucket+"-home/team", "0"
			env["S3FENCE_ISSUER"], env["S3FENCE_NO_PROOF"] = "s3://"+bucket+"-home/counters", "1"
			if bucket == "owner-versioned" {
				env["S3FENCE_ISSUER"], env["HIDES"] = "dynamodb://"+bucket, "1"
				if _, err := serverstest.S3Client(m).PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
					Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
				}); err != nil {
					t.Fatal(err)
				}
			}
			runScripts(t, "testdata/owner", env)
		})
	}
}

// TestUnlimitedScripts runs the commands in an exclusive scope of a store that is not proven for it.
func TestUnlimitedScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "owner-unlimited")
	env := serverEnv(m, serverstest.SharedDynalite(t))
	env["B"], env["S3FENCE_ISSUER"] = "s3://owner-unlimited", "dynamodb://owner-unlimited"
	runScripts(t, "testdata/unlimited", env)
}

// TestFenceScripts runs the scripts about bad fences of exclusive scopes.
func TestFenceScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := scriptParams(map[string]string{"S3FENCE_LOCAL": "store", "S3FENCE_SCOPE": "s"})
	p.Dir = "testdata/fences"
	// crash SHIFT is dieWriting; restore SHIFT stores the fence again, as a backup would. Both
	// run with the store's clock moved by SHIFT.
	for name, do := range map[string]func(context.Context, *localstack.Local) error{"crash": dieWriting, "restore": restoreFence} {
		p.Cmds[name] = func(ts *testscript.TestScript, _ bool, args []string) {
			shift, err := time.ParseDuration(args[0])
			ts.Check(err)
			l, err := localstack.Open(ts.MkAbs(ts.Getenv("S3FENCE_LOCAL")), &localstack.Options{Now: func() time.Time { return time.Now().Add(shift) }})
			ts.Check(err)
			defer l.Close()
			ts.Check(do(context.Background(), l))
		}
	}
	testscript.Run(t, p)
}

// dieWriting is an owner of scope s that writes, and never releases its permit if l is closed.
func dieWriting(ctx context.Context, l *localstack.Local) error {
	tok, err := l.Issue(ctx, "s")
	if err == nil {
		_, err = engine.New(front.Unseal(l.Store("demo")), &engine.Options{Holder: "the dead job"}).Put(ctx, tok, "out/dead", engine.Bytes(nil), nil)
	}
	return err
}

func restoreFence(ctx context.Context, l *localstack.Local) error {
	store, key := front.Unseal(l.Store("demo")), engine.ScopeFenceKey("", "s")
	o, r, err := store.Get(ctx, key, engine.ReadOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err == nil {
		_, err = store.Put(ctx, key, engine.PutRequest{Condition: engine.IfMatch(o.ETag), Body: engine.Bytes(b), Headers: o.Headers})
	}
	return err
}
