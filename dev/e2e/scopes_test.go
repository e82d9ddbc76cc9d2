package e2e

// This file has the scopes in which tests write with tokens that they make up, and those for jobs on the embedded store.

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// tokenOf48 is the text of nthToken for 48.
const tokenOf48 = "f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde"

// nthToken returns a token of the scope of [shareBucket].
func nthToken(t testing.TB, n int64) engine.Token {
	t.Helper()
	id, err := engine.ParseIssuerID("8c1d0f2ab64e97d3")
	if err != nil {
		t.Fatal(err)
	}
	tok, err := engine.NewToken(id, "nightly/report", n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// tablesOfTests has the variables that name the table of [shareBucket], for the name of each test that has called it.
var tablesOfTests sync.Map

// shareBucket creates a bucket, and a shared scope that owns it and admits nthToken up to 100. Its counter is in a table of
// the bucket's name, so that only the objects and the fence take requests to the store.
func shareBucket(t *testing.T, m *servers.Server, bucket string) *engine.Guard {
	t.Helper()
	makeBuckets(t, m, bucket)
	return shareInTable(t, front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), bucket)
}

// shareInTable is [shareBucket] for a bucket that exists.
func shareInTable(t *testing.T, store engine.Store, name string) *engine.Guard {
	t.Helper()
	d := serverstest.SharedDynalite(t)
	table, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(d), name)
	if err != nil {
		t.Fatal(err)
	}
	tablesOfTests.Store(t.Name(), map[string]string{"S3FENCE_ISSUER": "dynamodb://" + name, "AWS_ENDPOINT_URL_DYNAMODB": d.URL})
	return shareStore(t, store, table)
}

// shareStore creates the scope of [shareBucket] with any store and issuer.
func shareStore(t *testing.T, store engine.Store, iss issuer.ExclusiveIssuer) *engine.Guard {
	t.Helper()
	g := vouched.Guard(store, &engine.Options{Issuer: func(context.Context, string) (engine.Issuer, error) { return iss, nil }})
	last := nthToken(t, 100)
	_, err := iss.Reconcile(t.Context(), last.Scope(), issuer.ReconcileOptions{Create: true, Shared: true, Issuer: last.Issuer()})
	if err == nil {
		_, err = issuer.InitShared(t.Context(), g, iss, last.Scope(), issuer.SharedOptions{Owns: []string{store.URL("")}})
	}
	if err == nil {
		_, err = iss.Reconcile(t.Context(), last.Scope(), issuer.ReconcileOptions{AtLeast: last.Number()})
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// withTableOf adds the variables with which a command finds the table that [shareBucket] has made for t or a parent of t.
func withTableOf(t testing.TB, env map[string]string) map[string]string {
	for name, isSubtest := t.Name(), true; isSubtest; name, _, isSubtest = strings.CutLast(name, "/") {
		if table, ok := tablesOfTests.Load(name); ok {
			maps.Copy(env, table.(map[string]string))
			break
		}
	}
	return env
}

// ownerToken returns the n-th token of an exclusive scope that owns the bucket, and which the first call creates. It needs no issuer.
func ownerToken(t testing.TB, m *servers.Server, bucket string, n int64) engine.Token {
	t.Helper()
	g := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
	tok := nthToken(t, n)
	_, err := g.MakeExclusive(t.Context(), tok.Scope(), engine.ExclusiveOptions{Issuer: tok.Issuer(), Owns: []string{"s3://" + bucket}})
	if err == nil {
		tok, err = tok.Exclusive(g.Home())
	}
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// jobStore returns the directory of a new embedded store, in which the exclusive scope s owns the bucket demo. Each of the
// other scopes owns a bucket of its name.
func jobStore(t *testing.T, others ...string) string {
	t.Helper()
	dir := t.TempDir()
	create := func(scope, bucket string) {
		if code, _, said := runIn(t, nil, "init", "--local", dir, "--scope", scope, "--exclusive", "s3://"+bucket+"/"); code != 0 {
			t.Fatal(said)
		}
	}
	create("s", "demo")
	for _, scope := range others {
		create(scope, scope)
	}
	return dir
}

// jobEnv returns the variable that selects a [jobStore].
func jobEnv(t *testing.T, others ...string) []string {
	t.Helper()
	return []string{"S3FENCE_LOCAL=" + jobStore(t, others...)}
}
