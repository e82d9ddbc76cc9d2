package policy_test

import (
	"encoding/json"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

func TestLifecycles(t *testing.T) {
	const rule = `"Status":"Enabled","Filter":{"Prefix":"`
	const ends = `"},"NoncurrentVersionExpiration":{"NoncurrentDays":1,"NewerNoncurrentVersions":2}}`
	for name, c := range map[string]struct {
		config policy.Config
		want   map[string]string
	}{
		"one bucket": {policy.Config{Bucket: "b", Prefix: "reports/"}, map[string]string{
			"b": `{"Rules":[{"ID":"s3fence-old-versions",` + rule + `.s3fence/` + ends + `]}`,
		}},
		"counters beside it": {policy.Config{Bucket: "b", IssuerBucket: "b", IssuerPrefix: "team"}, map[string]string{
			"b": `{"Rules":[{"ID":"s3fence-old-versions",` + rule + `.s3fence/` + ends + `,{"ID":"s3fence-old-versions-2",` + rule + `team/.s3fence/` + ends + `]}`,
		}},
		"all elsewhere": {policy.Config{Bucket: "b", RootBucket: "r", Root: "own", IssuerBucket: "i"}, map[string]string{
			"r": `{"Rules":[{"ID":"s3fence-old-versions",` + rule + `own/.s3fence/` + ends + `,{"ID":"s3fence-old-versions-2",` + rule + `own/b/.s3fence/` + ends + `]}`,
			"i": `{"Rules":[{"ID":"s3fence-old-versions",` + rule + `.s3fence/` + ends + `]}`,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			got := policy.Lifecycles(c.config)
			staged := got["b"].Rules[0]
			if staged.ID != "s3fence-staged" || staged.Filter.Prefix != ".s3fence/staging/" || staged.Expiration.Days != 7 || staged.AbortIncompleteMultipartUpload.DaysAfterInitiation != 7 {
				t.Errorf("staged: %+v", staged)
			}
			if got["b"] = (policy.Lifecycle{Rules: got["b"].Rules[1:]}); len(got["b"].Rules) == 0 {
				delete(got, "b")
			}
			if len(got) != len(c.want) {
				t.Errorf("buckets %v", got)
			}
			for bucket, want := range c.want {
				b, err := json.Marshal(got[bucket])
				if err != nil || string(b) != want {
					t.Errorf("%s: %s, want %s (%v)", bucket, b, want, err)
				}
			}
		})
	}
}

// TestLifecyclesOnMinIO: a store accepts the rules and stores them as intended.
func TestLifecyclesOnMinIO(t *testing.T) {
	client, bucket := minioBucket(t, serverstest.SharedMinIONoKMS(t))
	text, err := json.Marshal(policy.Lifecycles(policy.Config{Bucket: bucket, IssuerBucket: bucket, IssuerPrefix: "team"})[bucket])
	if err != nil {
		t.Fatal(err)
	}
	var rules types.BucketLifecycleConfiguration
	if err := json.Unmarshal(text, &rules); err != nil {
		t.Fatal(err)
	}
	if _, err := client.PutBucketLifecycleConfiguration(t.Context(), &s3.PutBucketLifecycleConfigurationInput{Bucket: &bucket, LifecycleConfiguration: &rules}); err != nil {
		t.Fatal(err)
	}
	out, err := client.GetBucketLifecycleConfiguration(t.Context(), &s3.GetBucketLifecycleConfigurationInput{Bucket: &bucket})
	if err != nil || len(out.Rules) != 3 {
		t.Fatalf("%+v, %v", out, err)
	}
	for _, r := range out.Rules {
		e := r.NoncurrentVersionExpiration
		if *r.ID == "s3fence-staged" {
			if r.Expiration == nil || *r.Expiration.Days != 7 {
				t.Errorf("%+v", r)
			}
			continue
		}
		if r.Status != types.ExpirationStatusEnabled || r.Expiration != nil || e == nil || *e.NoncurrentDays != 1 || *e.NewerNoncurrentVersions != 2 {
			t.Errorf("%+v", r)
		}
	}
}
