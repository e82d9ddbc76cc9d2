//go:build unix

package e2e

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// With the SDK's older resolver, a first use proves the store, and reads go where writes go. An
// upload's Location is the store's. The transport sends nothing to any other host.
//
//nolint:staticcheck // deprecated, and still in use
func TestOwnWithTheOlderResolver(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	ctx := t.Context()
	u := aNewUser(t)
	client := s3.NewFromConfig(aws.Config{
		Region: u.minio.Region, Credentials: u.client().Options().Credentials,
		EndpointResolverWithOptions: aws.EndpointResolverWithOptionsFunc(func(string, string, ...any) (aws.Endpoint, error) {
			return aws.Endpoint{URL: u.minio.URL, HostnameImmutable: true}, nil
		}),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if "http://"+r.URL.Host != u.minio.URL {
				t.Errorf("a request for %s", r.URL.Host)
				return nil, errors.ErrUnsupported
			}
			return http.DefaultTransport.RoundTrip(r)
		}),
	})
	owner, err := s3fence.Own(ctx, client, u.url+"out/", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1, 17 << 20} { // in one request, and in parts
		data := bytes.Repeat([]byte("x"), size)
		up, err := transfermanager.New(owner.Client()).UploadObject(ctx, &transfermanager.UploadObjectInput{Bucket: &u.bucket, Key: new("out/a b"), Body: bytes.NewReader(data)})
		if err != nil {
			t.Fatal(err)
		}
		if want := u.minio.URL + "/" + u.bucket + "/out/a%20b"; *up.Location != want {
			t.Errorf("the location is %s, want %s", *up.Location, want)
		}
		out, err := owner.Client().GetObject(ctx, &s3.GetObjectInput{Bucket: &u.bucket, Key: new("out/a b")})
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(out.Body)
		out.Body.Close()
		if err != nil || !bytes.Equal(got, data) {
			t.Errorf("read %d bytes, %v", len(got), err)
		}
	}
	if out, err := owner.Client().ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &u.bucket, Prefix: new("out/")}); err != nil || len(out.Contents) != 1 {
		t.Errorf("the listing: %v", err)
	}
	if err := owner.Close(); err != nil {
		t.Error(err)
	}
}
