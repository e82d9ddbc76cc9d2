package endpoint

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// A bucket in another region is read with a signature for that region.
func TestOtherBucketsRegion(t *testing.T) {
	store := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		if !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/s3/") {
			w.WriteHeader(http.StatusMovedPermanently)
		}
	}))
	defer store.Close()
	client := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &store.URL, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})
	var regions address.Regions
	a := owner.Assembly{Forward: Forwarder, Open: func(_ context.Context, name string) (site.Bucket, error) {
		return site.Remote(regions.Client(client, name), name, nil)
	}}
	a.ReadOtherBuckets()
	b, err := a.Options.OtherBucket(t.Context(), "far")
	if err != nil {
		t.Fatal(err)
	}
	resp, err := b.Forward.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/k", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("status %d", resp.StatusCode)
	}
}
