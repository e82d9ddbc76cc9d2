package s3store_test

import (
	"context"
	"log"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// sdkClient stands in for s3.NewFromConfig.
func sdkClient(endpoint string) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &endpoint, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider("access", "secret", ""),
	})
}

// A Guard writes to AWS, and to any other store once s3fence init has tested it. The scope is from
// s3fence init --workers --scope s3://bucket/out/ --issuer s3://bucket.
func ExampleStore_Guard() {
	ctx := context.Background()
	store := s3store.New(sdkClient("http://127.0.0.1:9000"), "bucket", nil)
	g := store.Guard(nil)

	token, err := g.Issue(ctx, issuer.NewS3(store, ""), "s3://bucket/out/")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := g.Put(ctx, token, "out/report.csv", guard.Bytes([]byte("all is well")), nil); err != nil {
		log.Fatal(err)
	}
}

// A minio-go client needs LimitTransport, because every guarded write has a time limit.
func ExampleNewMinIO() {
	client, err := minio.New("127.0.0.1:9000", &minio.Options{
		Region: "us-east-1", Creds: miniocredentials.NewEnvAWS(), Transport: s3store.LimitTransport(nil),
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	store := s3store.NewMinIO(client, "bucket", nil)
	g := store.Guard(nil)

	token, err := g.Issue(ctx, issuer.NewS3(store, ""), "s3://bucket/out/")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := g.Put(ctx, token, "out/report.csv", guard.Bytes([]byte("all is well")), nil); err != nil {
		log.Fatal(err)
	}
}
