package fencetest_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/fencetest"
	"github.com/s3fence/s3fence/s3store"
)

// A test gets a bucket and a table of its own, here on a LocalStack that is already running.
func Example() {
	var t *testing.T // the parameter of your test
	cfg := aws.Config{
		Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:4566"), Credentials: credentials.NewStaticCredentialsProvider("test", "test", ""),
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true })
	bucket := fencetest.Bucket(t, client)
	table := fencetest.Table(t, dynamodb.NewFromConfig(cfg))
	fencetest.SharedScope(t, client, table, "reports", "s3://"+bucket)

	g := s3store.New(client, bucket, nil).Guard(nil)
	token, err := g.Issue(t.Context(), table, "reports")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.Put(t.Context(), token, "today.csv", guard.Bytes([]byte("berlin,3")), nil); err != nil {
		t.Error(err)
	}
}
