package main

import (
	"path/filepath"
	"strings"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// Over TLS, MinIO refuses more than 16 MiB in one request if its checksum is in a trailer.
func TestLargeRequestsOverTLS(t *testing.T) {
	t.Parallel()
	m := serverstest.MinIO(t, &servers.MinIOOptions{TLS: true})
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("tls")}, func(o *s3.Options) {
		o.HTTPClient = awshttp.NewBuildableClient().WithTransportOptions((&app{noVerify: true}).trust)
	}); err != nil {
		t.Fatal(err)
	}
	body := strings.Repeat("0123456", 5<<20)
	file := filepath.Join(folderOf(t, map[string][]byte{"file": []byte(body)}), "file")
	for key, partSize := range map[string]string{"in-parts": "17MiB", "in-one": "32MiB"} {
		succeeds(t, m, "put", "--ca-bundle", m.Roots, "--token", nthToken(t, 1).String(), "--part-size", partSize, file, "s3://tls/"+key)
		if got := succeeds(t, m, "cat", "--ca-bundle", m.Roots, "s3://tls/"+key); got != body {
			t.Errorf("%s: %d other bytes", key, len(got))
		}
	}
}
