package realservers

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A job may try a feature, and do without it if the store lacks it.
func TestOwnerGetsTheRejectionsOfTheStore(t *testing.T) {
	t.Parallel()
	minio := serverstest.SharedMinIONoKMS(t)
	bucket := newBucket(t, minio)
	proven.At(t, minio, bucket, minio.URL)
	ctx := t.Context()
	owner, err := s3fence.Own(ctx, serverstest.S3Client(minio), "s3://"+bucket+"/out/", &s3fence.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer owner.Close()
	client := owner.Client()
	if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new("out/k"), Body: strings.NewReader("x")}); err != nil {
		t.Fatal(err)
	}
	_, ofACL := client.PutObjectAcl(ctx, &s3.PutObjectAclInput{Bucket: &bucket, Key: new("out/k"), ACL: "public-read"})
	_, ofKMS := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new("out/kms"), Body: strings.NewReader("x"), ServerSideEncryption: "aws:kms"})
	for _, err := range []error{ofACL, ofKMS} {
		if sdkerr.Code(err) != "NotImplemented" {
			t.Errorf("%v, want NotImplemented", err)
		}
	}
	if err := owner.Finish(nil); err != nil {
		t.Error(err)
	}
}
