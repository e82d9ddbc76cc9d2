//go:build unix

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// The gateway hides the fence from a Go job that writes with the run's token, so the job's error names the flag.
func TestGoJobBehindTheGateway(t *testing.T) {
	t.Parallel()
	r := begin(t, nil, embedded(t), "run", "s3://demo/out/", "--", "sh", "-c",
		`echo job $S3FENCE_TOKEN $S3FENCE_ENDPOINT $S3FENCE_ACCESS_KEY_ID $S3FENCE_SECRET_ACCESS_KEY; cat`)
	job := strings.Fields(r.line("job"))
	endpoint, id, secret := job[1], job[2], job[3]
	tok, err := engine.ParseToken(job[0])
	if err != nil {
		t.Fatal(err)
	}
	viaAWS := front.Unseal(s3store.New(s3.New(s3.Options{
		BaseEndpoint: &endpoint, UsePathStyle: true, Region: "us-east-1", Credentials: credentials.NewStaticCredentialsProvider(id, secret, ""),
	}), "demo", nil))
	client, err := minio.New(strings.TrimPrefix(endpoint, "http://"), &minio.Options{
		Creds: miniocredentials.NewStaticV4(id, secret, ""), Region: "us-east-1", MaxRetries: 1, Transport: s3store.LimitTransport(nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	viaMinIO := front.Unseal(s3store.NewMinIO(client, "demo", nil))
	for _, store := range []engine.Store{viaAWS, viaMinIO} {
		_, err := engine.New(store, nil).Put(t.Context(), tok, "out/k", engine.Bytes([]byte("x")), nil)
		if !strings.Contains(fmt.Sprint(err), "pass --guard-s3=false") {
			t.Errorf("%T: %v", store, err)
		}
	}
	if err := r.in.Close(); err != nil {
		t.Error(err)
	}
	r.end(0)
}
