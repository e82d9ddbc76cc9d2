package policy_test

import (
	"reflect"
	"testing"

	"github.com/s3fence/s3fence/internal/policy"
)

func TestRootWithoutItsBucketIsInTheGuardedBucket(t *testing.T) {
	implied := policy.Config{
		Bucket: "data", Prefix: "out/", Root: "state", IssuerBucket: "counters",
		Scopes: []string{"job"}, Admins: []string{"arn:aws:iam::111122223333:role/admin"},
	}
	named := implied
	named.RootBucket = "data"
	documents := func(c policy.Config) string {
		docs, _, err := policy.Documents(c, policy.Roles()...)
		if err != nil {
			t.Fatal(err)
		}
		return string(policy.JSON(docs))
	}
	if got, want := documents(implied), documents(named); got != want {
		t.Errorf("got the policies\n%s\nwant\n%s", got, want)
	}
	if got, want := policy.Lifecycles(implied), policy.Lifecycles(named); !reflect.DeepEqual(got, want) {
		t.Errorf("got the rules %+v, want %+v", got, want)
	}
}
