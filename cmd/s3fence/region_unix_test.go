//go:build unix

package main

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// Without a region, run and Own find the bucket's, and the job is told none. The HTTP client sends
// nothing to AWS: it redirects, or hands the request to MinIO.
func TestNoRegionOnAWS(t *testing.T) {
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("paris")}); err != nil {
		t.Fatal(err)
	}
	toMinIO := &http.Transport{DisableKeepAlives: true}
	standIn := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host != "s3.eu-west-3.amazonaws.com" {
			return &http.Response{StatusCode: http.StatusTemporaryRedirect, Header: http.Header{"X-Amz-Bucket-Region": {"eu-west-3"}}, Body: http.NoBody}, nil
		}
		r = r.Clone(r.Context())
		r.Host = r.URL.Host
		r.URL.Scheme, r.URL.Host, _ = strings.Cut(m.URL, "://")
		return toMinIO.RoundTrip(r)
	})
	for _, kv := range os.Environ() {
		if name, _, _ := strings.Cut(kv, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "S3FENCE_") {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "S3FENCE_ADDRESSING": "path",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	for _, args := range [][]string{
		{"run", "s3://paris/out/", "--check-bypass", "--", "sh", "-c", `test -z "$AWS_REGION$AWS_DEFAULT_REGION"`},
		{"put", "--scope", "s3://paris/out/", "../../LICENSE", "s3://paris/out/k"},
		{"status", "s3://paris/out/"},
		{"init", "--issuer", "s3://paris/"},
	} {
		var out, errs strings.Builder
		a := newApp(strings.NewReader(""), &out, &errs, os.Getenv)
		a.adapt = func(*site.Site) { a.stores.Clients.HTTP = standIn }
		if code := a.main(t.Context(), args); code != 0 {
			t.Errorf("%q: exit code %d\n%s%s", args, code, &out, &errs)
		}
	}

	client := s3.New(s3.Options{HTTPClient: standIn, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider(m.AccessKey, m.SecretKey, "")})
	owner, err := s3fence.Own(t.Context(), client, "s3://paris/out/", nil)
	if err != nil {
		t.Fatal(err)
	}
	_, put := owner.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("paris"), Key: new("out/k"), Body: strings.NewReader("x")})
	_, listed := owner.Client().ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: new("paris")})
	if err := errors.Join(put, listed, owner.Close()); err != nil {
		t.Error(err)
	}
}
