//go:build unix

package e2e

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

func TestNumberedScopeNeedsStateThatDoesNotExpire(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := anUploader(t).asAdmin()
	expire := func(prefix string) {
		t.Helper()
		rule := types.LifecycleRule{
			ID: new("month"), Status: types.ExpirationStatusEnabled,
			Filter: &types.LifecycleRuleFilter{Prefix: &prefix}, Expiration: &types.LifecycleExpiration{Days: new(int32(30))},
		}
		_, err := serverstest.S3Client(u.minio).PutBucketLifecycleConfiguration(t.Context(), &s3.PutBucketLifecycleConfigurationInput{
			Bucket: &u.bucket, LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{rule}},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	creations := [][]string{
		{"put", "--dryrun", "--scope", u.url + "a/", "--number", "1", "-", u.url + "a/k"},
		{"put", "--scope", u.url + "a/", "--number", "1", "-", u.url + "a/k"},
		{"init", "--numbered", "--scope", u.url + "b/"},
		{"init", "--numbered", "--scope", "named", "--exclusive", u.url + "c/"},
	}
	expire("")
	for _, args := range creations {
		u.run(t, 15, `lifecycle rule "month" expires`, args...)
	}
	expire("a/")
	for _, args := range creations {
		u.run(t, 0, "", args...)
	}

	// A scope that exists keeps working.
	expire("")
	u.run(t, 0, "", "put", "--scope", u.url+"a/", "--number", "2", "-", u.url+"a/k")
	u.run(t, 0, "already exists", creations[2]...)
}
