package s3store_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// For a client without a region, the SDK reports an invalid region.
func TestNoRegion(t *testing.T) {
	for region, says := range map[string]string{
		"":        "s3://bucket/k: not sent: invalid argument: the client has no region: it takes one from s3.Options, or from AWS_REGION",
		"eu west": "check the region, the credentials and the endpoint",
	} {
		store := s3store.New(s3.New(s3.Options{Region: region, Credentials: credentials.NewStaticCredentialsProvider("k", "s", "")}), "bucket", nil)
		_, head := store.Head(t.Context(), "k", guard.HeadOptions{})
		_, stat := guard.New(store, &guard.Options{FenceMaxAge: guard.EveryWrite}).Stat(t.Context(), "k")
		for _, err := range []error{head, stat} {
			if !errors.Is(err, guard.ErrNotSent) || !strings.Contains(err.Error(), says) {
				t.Errorf("%q: %v", region, err)
			}
		}
	}
}
