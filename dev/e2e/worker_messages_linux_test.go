package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// workersSite makes a proven bucket and a table, both with this name, and the scope "reports".
func workersSite(t *testing.T, name string) (env []string, table *issuer.DynamoDB) {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	d := serverstest.SharedDynalite(t)
	makeBuckets(t, m, name)
	proven.At(t, m, name, m.URL)
	env = []string{"S3FENCE_ISSUER=dynamodb://" + name, "AWS_EC2_METADATA_DISABLED=true"}
	for k, v := range serverEnv(m, d) {
		env = append(env, k+"="+v)
	}
	says(t, env, 0, "init", "--workers", "--scope", "reports", "s3://"+name+"/")
	table, err := issuer.OpenDynamoDB(t.Context(), serverstest.DynamoDBClient(d), name)
	if err != nil {
		t.Fatal(err)
	}
	return env, table
}

func TestOwnersAreRefusedInANamedSharedScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const bucket = "s3://shared-owners"
	withTable, _ := workersSite(t, "shared-owners")
	local := embedded(t)
	says(t, local, 0, "put", "--scope", "reports", "main_test.go", bucket+"/a")
	for _, env := range [][]string{local, withTable} {
		token := strings.TrimSpace(says(t, env, 0, "token", "issue", "-q", "--scope", "reports"))
		for _, args := range [][]string{
			{"adopt", "-r", "--dryrun", "--scope", "reports", bucket},
			{"adopt", "-r", "--token", token, bucket},
			{"adopt", "--scope", "reports", bucket + "/a"},
			{"claim", "--scope", "reports", bucket},
			{"sync", "--scope", "reports", "testdata/huge", bucket},
			{"run", "--scope", "reports", "--", "true"},
			{"serve", "--scope", "reports", "--listen", "127.0.0.1:0", "--credentials-file", t.TempDir() + "/credentials", bucket},
		} {
			if said := says(t, env, 14, args...); !strings.Contains(said, "workers share its scope") {
				t.Errorf("%v:\n%s", args, said)
			}
		}
	}
}

// A worker prints no hints, so its error has both cures.
func TestWorkerAtASecondHostName(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const bucket = "worker-two-names"
	env, table := workersSite(t, bucket)
	m := serverstest.SharedMinIO(t)
	second := serverstest.At(m, strings.Replace(m.URL, "127.0.0.1", "localhost", 1))
	deliver := func(at *servers.Server) error {
		g := s3store.New(serverstest.S3Client(at), bucket, nil).Guard(nil)
		job, err := worker.New(g, table, "reports", nil).Begin(t.Context(), "event")
		if err == nil {
			_, err = job.Put(t.Context(), "today.txt", engine.Bytes([]byte("report")), nil)
		}
		return err
	}
	err := deliver(second)
	if !errors.Is(err, engine.ErrStoreUnsafe) {
		t.Fatalf("got %v, want %v", err, engine.ErrStoreUnsafe)
	}
	submatch(t, `(use the profile's endpoint.*test the store under this name too if it is not a replica)`, err.Error())
	if err := deliver(m); err != nil {
		t.Errorf("at the profile's endpoint: %v", err)
	}
	says(t, append(env, "AWS_ENDPOINT_URL_S3="+second.URL), 0, "doctor", "--save", "s3://"+bucket)
	if err := deliver(second); err != nil {
		t.Errorf("after the proof: %v", err)
	}
}

// A worker starts before anything is set up, and its operator does what each error says.
func TestWorkerIsToldWhatToSetUp(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const name = "worker-unprepared"
	env, _ := workersSite(t, "worker-prepared")
	env = append(env, "S3FENCE_ISSUER=dynamodb://"+name)
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, name)
	deliver := func() error {
		table, err := issuer.OpenDynamoDB(t.Context(), serverstest.DynamoDBClient(serverstest.SharedDynalite(t)), name)
		if err != nil {
			return err
		}
		g := s3store.New(serverstest.S3Client(m), name, nil).Guard(nil)
		job, err := worker.New(g, table, "reports", nil).Begin(t.Context(), "event")
		if err == nil {
			_, err = job.Put(t.Context(), "today.txt", engine.Bytes([]byte("report")), nil)
		}
		return err
	}
	for _, step := range []struct{ words, cure string }{
		{"create it with init", "init"},
		{"if the scope is new, create it with s3fence init", "init --workers --scope reports s3://" + name + "/"},
	} {
		if err := deliver(); err == nil || !strings.Contains(err.Error(), step.words) {
			t.Fatalf("got %v, want %q", err, step.words)
		}
		says(t, env, 0, strings.Fields(step.cure)...)
	}
	if err := deliver(); err != nil {
		t.Error(err)
	}
}
