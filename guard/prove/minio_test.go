package prove_test

import (
	"context"
	"os"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/prove"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// Every claim holds on MinIO, through both SDKs, on an ordinary bucket and with KMS there.
func TestClaimsOnMinIO(t *testing.T) {
	for name, server := range map[string]func(testing.TB) *servers.Server{"kms": serverstest.SharedMinIO, "no kms": serverstest.SharedMinIONoKMS} {
		t.Run(name, func(t *testing.T) {
			m := server(t)
			bucket := serverstest.Name(t)
			c := serverstest.S3Client(m)
			if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
				t.Fatal(err)
			}
			for sdk, target := range map[string]prove.Target{
				"aws":      {Store: s3store.New(c, bucket, nil)},
				"minio-go": {Store: s3store.NewMinIO(serverstest.MinIOClient(t, m), bucket, nil)},
			} {
				target.Exclusive, target.Profile = true, func(context.Context) (guard.Profile, error) {
					return guard.Profile{Pass: true, TimeLimited: true, LimitedWrites: true}, nil
				}
				results, err := prove.Run(t.Context(), target)
				if err != nil || len(results) != len(prove.Claims())+len(prove.ExclusiveClaims()) {
					t.Error(len(results), err)
				}
				for _, r := range results {
					if r.Err != nil {
						t.Errorf("%s: %s: %v", sdk, r.Claim.Name, r.Err)
					}
				}
			}
			out, err := c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket})
			if err != nil || len(out.Contents) > 0 {
				t.Errorf("left behind: %v, %v", out, err)
			}
		})
	}
}
