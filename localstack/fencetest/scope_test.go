package fencetest_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack/fencetest"
	"github.com/s3fence/s3fence/s3store"
)

func TestSharedScope(t *testing.T) {
	t.Parallel()
	client := serverstest.S3Client(serverstest.SharedMinIONoKMS(t))
	table := fencetest.Table(t, serverstest.DynamoDBClient(serverstest.SharedDynalite(t)))
	for _, inBucket := range []bool{false, true} {
		first, second := fencetest.Bucket(t, client), fencetest.Bucket(t, client)
		root := s3store.New(client, first, nil)
		var iss issuer.ExclusiveIssuer = table
		if inBucket {
			iss = issuer.NewS3(root, "")
		}
		url := "s3://" + first + "/out"
		fencetest.SharedScope(t, client, iss, url)
		fencetest.SharedScope(t, client, iss, "uploads", "s3://"+first+"/in/", "s3://"+second)

		for _, c := range []struct {
			g          *guard.Guard
			scope, key string
			want       error
		}{
			{root.Guard(nil), url, "out/k", nil},
			{root.Guard(nil), "uploads", "in/k", nil},
			{root.Guard(nil), "uploads", "other/k", guard.ErrScopeMismatch},
			{s3store.New(client, second, nil).Guard(&guard.Options{RootStore: root}), "uploads", "k", nil},
		} {
			token, err := c.g.Issue(t.Context(), iss, c.scope)
			check(t, err)
			if _, err := c.g.Put(t.Context(), token, c.key, guard.Bytes(nil), nil); !errors.Is(err, c.want) {
				t.Errorf("%s in scope %s, with the counter in the bucket: %t: got %v, want %v", c.key, c.scope, inBucket, err, c.want)
			}
		}
	}
}

func TestSharedScopeRefusesBadArguments(t *testing.T) {
	client := serverstest.S3Client(serverstest.SharedMinIONoKMS(t))
	iss := issuer.NewS3(s3store.New(client, "bucket", nil), "")
	for says, create := range map[string]func(testing.TB){
		"needs an issuer":       func(u testing.TB) { fencetest.SharedScope(u, client, nil, "s3://bucket/out/") },
		"URLs of its prefixes":  func(u testing.TB) { fencetest.SharedScope(u, client, iss, "uploads") },
		"give the scope a name": func(u testing.TB) { fencetest.SharedScope(u, client, iss, "s3://bucket/out/", "s3://bucket/in/") },
		"s3://":                 func(u testing.TB) { fencetest.SharedScope(u, client, iss, "uploads", "out/") },
	} {
		if u := runUserTest(t, create); !strings.Contains(u.failure, says) {
			t.Errorf("it failed with %q, want %q", u.failure, says)
		}
	}
}
