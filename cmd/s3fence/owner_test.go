package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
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
			env["S3FENCE_ISSUER"], env["S3FENCE_NO_PROFILE"] = "s3://"+bucket+"-home/counters", "1"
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
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "owner-unlimited")
	env := serverEnv(m, serverstest.SharedDynalite(t))
	env["B"], env["S3FENCE_ISSUER"] = "s3://owner-unlimited", "dynamodb://owner-unlimited"
	runScripts(t, "testdata/unlimited", env)
}

// TestFenceScripts runs the scripts about bad fences of exclusive scopes.
func TestFenceScripts(t *testing.T) {
	t.Parallel()
	p := scriptParams(map[string]string{"S3FENCE_LOCAL": "store", "S3FENCE_SCOPE": "s"}, testing.Short())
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
		_, err = guard.New(l.Store("demo"), &guard.Options{Holder: "the dead job"}).Put(ctx, tok, "out/dead", guard.Bytes(nil), nil)
	}
	return err
}

func restoreFence(ctx context.Context, l *localstack.Local) error {
	store, key := l.Store("demo"), guard.ScopeFenceKey("", "s")
	o, r, err := store.Get(ctx, key, guard.ReadOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err == nil {
		_, err = store.Put(ctx, key, guard.PutRequest{Condition: guard.IfMatch(o.ETag), Body: guard.Bytes(b), Headers: o.Headers})
	}
	return err
}

// After an owner has died, each command waits for it before it lists or reads, and so finds what
// the owner's delayed request has created meanwhile.
func TestCommandsOutwaitTheDead(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ line, says string }{
		{"rm -r s3://demo/out", "deleted s3://demo/out/late:"},
		{"sync --delete DIR s3://demo/out", "deleted s3://demo/out/late:"},
		{"adopt -r s3://demo/out", "adopted s3://demo/out/late:"},
		{"rm s3://demo/out/late", "deleted s3://demo/out/late:"},
		{"put DIR/late s3://demo/out/", "replaced s3://demo/out/late:"},
		{"put -r DIR s3://demo/out", "replaced s3://demo/out/late:"},
		{"cp s3://demo/out/dead s3://demo/out/late", "replaced s3://demo/out/late:"},
		{"mv s3://demo/out/dead s3://demo/out/late", "deleted s3://demo/out/dead:"},
		{"claim", "claimed scope s with token 3"},
	} {
		t.Run(tt.line, func(t *testing.T) {
			t.Parallel()
			dir, store, file := t.TempDir(), t.TempDir(), "late"
			if strings.HasPrefix(tt.line, "sync") {
				file = "other"
			}
			if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				run := func(ctx context.Context, line string, want int) (output string, took time.Duration) {
					var out lockedBuffer
					a := &app{stdin: strings.NewReader(""), stdout: &out, stderr: &out, getenv: func(string) string { return "" }}
					args, began := strings.Fields(line), time.Now()
					for i := range args {
						args[i] = strings.Replace(args[i], "DIR", dir, 1)
					}
					if got := a.main(ctx, append(args, "--local", store, "--scope", "s")); got != want {
						t.Errorf("%s: exit code %d, want %d\n%s", line, got, want, out.buf)
					}
					return string(out.buf), time.Since(began)
				}
				withStore := func(do func(context.Context, *localstack.Local) error) {
					l, err := localstack.Open(store, nil)
					if err == nil {
						err = errors.Join(do(t.Context(), l), l.Close())
					}
					if err != nil {
						t.Error(err)
					}
				}
				run(t.Context(), "init --exclusive s3://demo/out/", 0)
				withStore(dieWriting)
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(10*time.Second, cancel) // Ctrl-C
				if _, took := run(ctx, tt.line, 130); took != 10*time.Second {
					t.Errorf("it was interrupted after 10s, and ended after %s", took)
				}
				time.AfterFunc(100*time.Second, func() {
					withStore(func(ctx context.Context, l *localstack.Local) error {
						_, err := l.Store("demo").Put(ctx, "out/late", guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes([]byte("x"))})
						return err
					})
				})
				out, took := run(t.Context(), tt.line, 0)
				if took < 150*time.Second || took > 160*time.Second || !strings.Contains(out, tt.says) || !strings.Contains(out, "token 1 (the dead job)") {
					t.Errorf("after %s:\n%s", took, out)
				}
				if _, took := run(t.Context(), "claim", 0); took != 0 {
					t.Errorf("the next owner waited %s", took)
				}
			})
		})
	}
}
