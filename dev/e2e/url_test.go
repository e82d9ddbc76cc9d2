//go:build unix

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// Five first uses at once prove the store and make one scope. Then a takeover refuses a late write.
func TestFirstUseOnMinIO(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t)
	client := u.client()
	var jobs []*running
	for range 4 {
		jobs = append(jobs, u.begin(t, "run", u.url+"first/", "--wait", "10m", "--", "sh", "-c", `echo "$S3FENCE_TOKEN"`))
	}
	owner, err := s3fence.Own(t.Context(), client, u.url+"first", &s3fence.Options{Wait: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	tokens := map[string]bool{owner.Session().Token().String() + "\n": true}
	if err := owner.Close(); err != nil {
		t.Error(err)
	}
	for _, job := range jobs {
		tokens[job.end(0)] = true
	}
	if len(tokens) != 5 {
		t.Errorf("the tokens are %v", tokens)
	}
	u.run(t, 0, "claimed with token 5", "claim", "--show", "--scope", u.url+"first/")

	t.Run("command", func(t *testing.T) {
		t.Parallel()
		prefix, job := u.url+"reports/", []string{"env", clientVariable + "=1", testClient(t), "put"}
		// TERM ends a Go program even if its shell ignores it. It comes once, so one of two writes arrives.
		const script = `trap "" TERM; echo ready; read go; "$@" || "$@"`
		old := u.begin(t, slices.Concat([]string{"run", prefix, "--ttl", "1h", "--grace", "5m", "--", "sh", "-c", script, "sh"}, job, []string{prefix + "k", "late"})...)
		old.line("ready")
		old.send(syscall.SIGSTOP)
		expireLease(t, u.counters(), scopename.Of(prefix))
		u.run(t, 0, "1 write through the gateway", slices.Concat([]string{"run", prefix, "--"}, job, []string{prefix + "k", "new"})...)
		fmt.Fprintln(old.in)
		old.send(syscall.SIGCONT)
		code, _ := old.endsWith() // it learns of its successor from the write
		said := old.stderr()
		if code != 10 || !regexp.MustCompile(`(?m)^s3fence: refused: .*`+prefix+"k: ").MatchString(said) {
			t.Errorf("exit code %d:\n%s", code, said)
		}
		if strings.Contains(said, "no heartbeat") || strings.Contains(said, "s3fence run") {
			t.Errorf("it does not know of its successor:\n%s", said)
		}
		u.run(t, 0, "^new$", "cat", prefix+"k")
		u.run(t, 22, "it owns only "+prefix, slices.Concat([]string{"run", prefix, "--", "sh", "-c", `"$@"; true`, "sh"}, job, []string{u.url + "other/k", "x"})...)
	})

	t.Run("Go", func(t *testing.T) {
		t.Parallel()
		put := func(o *s3fence.Owner, text string) error {
			_, err := o.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: new("go/k"), Body: strings.NewReader(text)})
			return err
		}
		old, err := s3fence.Own(t.Context(), client, u.url+"go/", nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := put(old, "old"); err != nil {
			t.Error(err)
		}
		next, err := s3fence.Own(t.Context(), client, u.url+"go/", &s3fence.Options{TakeOver: true})
		if err == nil {
			err = errors.Join(put(next, "new"), next.Close())
		}
		if err != nil {
			t.Error(err)
		}
		if late, _ := errors.AsType[smithy.APIError](put(old, "late")); late == nil || late.ErrorCode() != "PreconditionFailed" {
			t.Errorf("the late write: %v", late)
		}
		if err := old.Close(); !errors.Is(err, s3fence.ErrLeaseLost) && !errors.Is(err, s3fence.ErrStale) {
			t.Errorf("Close: %v", err)
		}
		u.run(t, 0, "^new$", "cat", u.url+"go/k")
	})

	t.Run("a name", func(t *testing.T) {
		t.Parallel()
		beside := u.with("S3FENCE_ISSUER", u.url)
		said := beside.run(t, 18, "it has no counter", "put", "-r", "--scope", "named", "testdata/consumer", u.url+"named/")
		hint := regexp.MustCompile(`is new.*: s3fence (init --scope named --exclusive \S+/named/)\n`).FindStringSubmatch(said)
		if hint == nil {
			t.Fatal("no hint at an exclusive scope")
		}
		beside.run(t, 0, "it is exclusive", strings.Fields(hint[1])...)
		u.run(t, 0, `token 1 \(scope named\)`, "put", "--scope", u.url+"named/", "-", u.url+"named/k")
	})
}

// None of these mistakes leaves anything in the bucket.
func TestFirstUseRefused(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t)
	u.with("S3FENCE_ISSUER", u.url).run(t, 18, "run: s3fence init --scope forgotten --exclusive "+u.url+"out/\n", "sync", "--scope", "forgotten", "testdata/huge", u.url+"out")
	role := session(t, u.minio, fmt.Appendf(nil, `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["s3:GetObject","s3:ListBucket"],"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[1]s/*"]},
		{"Effect":"Allow","Action":["s3:PutObject"],"Resource":["arn:aws:s3:::%[1]s/reports/*"]}]}`, u.bucket))
	limited := u.with("AWS_ACCESS_KEY_ID", role.AccessKeyID, "AWS_SECRET_ACCESS_KEY", role.SecretAccessKey, "AWS_SESSION_TOKEN", role.SessionToken)
	limited.run(t, 15, "(?s)may not test it.*s3fence init --scope "+u.url+"reports/", "run", u.url+"reports/", "--", "true")
	limited.run(t, 15, "init --scope "+u.url+"reports/ --numbered s3:", "run", u.url+"reports/", "--number", "1", "--", "true")
	limited.run(t, 15, "init --numbered s3:", "sync", "--number", "1", "testdata/huge", u.url+"reports/")
	limited.run(t, 1, "may write under", "run", u.url+"reports/", "--no-proof", "--", "true")
	u.run(t, 1, "no such bucket|does not exist", "run", "s3://"+u.bucket+"-none/reports/", "--", "true")
	if out, err := serverstest.S3Client(u.minio).ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &u.bucket}); err != nil || len(out.Contents) != 1 {
		t.Errorf("the bucket has %v, %v", out, err)
	}
}

// A first use is killed after each of its writes, and the next use has a working scope.
func TestFirstUseKilled(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, numbers := range map[string][2][]string{"counter": {}, "numbered": {{"--number", "1"}, {"--number", "2"}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
			store := proxyTo(t, u.minio.URL)
			for n, killed := int32(1), true; killed; n++ {
				prefix := fmt.Sprintf("%sday=%d/", u.url, n)
				var writes atomic.Int32
				victim := make(chan *running, 1)
				proxy := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.Method != http.MethodPut || writes.Add(1) != n {
						store.ServeHTTP(w, r)
						return
					}
					store.ServeHTTP(httptest.NewRecorder(), r)
					_ = (<-victim).Process.Kill()
				}))
				first := u.with("AWS_ENDPOINT_URL", proxy).begin(t, slices.Concat([]string{"run", prefix, "--ttl", "1h"}, numbers[0], []string{"--", "true"})...)
				victim <- first
				killed = first.Wait() != nil
				if (killed && writes.Load() < n) || (!killed && n < 3) {
					t.Fatalf("after %d writes:\n%s", writes.Load(), first.stderr())
				}
				// The first use may have died before it had a counter, or a lease.
				if lease, err := u.counters().Lease(t.Context(), scopename.Of(prefix)); err == nil && !lease.Free() {
					expireLease(t, u.counters(), scopename.Of(prefix))
				}
				u.run(t, 0, "created "+prefix+"k: ", slices.Concat([]string{"put", "--scope", prefix}, numbers[1], []string{"-", prefix + "k"})...)
			}
		})
	}
}

// A run whose fence is lost stops its command and frees the lease, so that the repair can begin.
func TestRunLosesFence(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aUser(t)
	u = u.with("S3FENCE_ISSUER", u.url)
	u.run(t, 0, "", "init", "--scope", "s", "--exclusive", u.url+"out/")
	r := u.begin(t, "run", "--guard-s3=false", "--scope", "s", "--ttl", liveTTL, "--", "sh", "-c", "echo ready; sleep 600")
	r.line("ready")
	if _, err := serverstest.S3Client(u.minio).DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &u.bucket, Key: new(".s3fence/scopes/s.json")}); err != nil {
		t.Fatal(err)
	}
	if r.end(13); strings.Count(r.stderr(), "is missing") != 1 || !strings.Contains(r.stderr(), "token reconcile") {
		t.Errorf("it said:\n%s", r.stderr())
	}
	u.run(t, 0, "is free", "lease", "show", "--scope", "s")
}

// A scope with its counter in DynamoDB is the same by its name and by its URL.
func TestOwnWithDynamoDB(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	ctx := t.Context()
	table, _, err := issuer.InitDynamoDB(ctx, serverstest.DynamoDBClient(serverstest.SharedDynalite(t)), serverstest.Name(t))
	if err != nil {
		t.Fatal(err)
	}
	store, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := issuer.InitExclusive(ctx, engine.New(front.Unseal(store.Store("bucket")), nil), table, "named", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/out/"}}); err != nil {
		t.Fatal(err)
	}
	for i, scope := range []string{"named", "s3://bucket/out/"} {
		owner, err := s3fence.Own(ctx, nil, scope, &s3fence.Options{Embedded: store, Issuer: table})
		if err != nil {
			t.Fatal(err)
		}
		res, err := owner.Session().Put(ctx, "out/k", engine.Bytes(nil), nil)
		if err = errors.Join(err, owner.Close()); err != nil || res.Record.Scope != "named" || res.Record.Number != int64(i+1) {
			t.Errorf("%s: %+v, %v", scope, res.Record, err)
		}
	}
}
