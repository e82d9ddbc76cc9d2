package realservers

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// Unlike AWS, MinIO returns an object's encryption context.
func TestOwnerWritesWithAnEncryptionContext(t *testing.T) {
	t.Parallel()
	const sseContext = "eyJ0ZWFtIjoic2FsZXMifQ==" // {"team":"sales"}
	minio := serverstest.SharedMinIO(t)
	bucket := newBucket(t, minio)
	proven.At(t, minio, bucket, minio.URL)
	ctx := t.Context()
	plain := serverstest.S3Client(minio)
	owner, err := s3fence.Own(ctx, plain, "s3://"+bucket+"/out/", &s3fence.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer owner.Close()
	for _, size := range []int{1, rules.MinRandomPartsSize} {
		key := fmt.Sprint("out/", size)
		_, err := owner.Client().PutObject(ctx, &s3.PutObjectInput{
			Bucket: &bucket, Key: &key, Body: strings.NewReader(strings.Repeat("x", size)),
			ServerSideEncryption: "aws:kms", SSEKMSEncryptionContext: new(sseContext),
		})
		if err != nil {
			t.Fatal(err)
		}
		head, err := plain.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		resp := awsmiddleware.GetRawResponse(head.ResultMetadata).(*smithyhttp.Response)
		if got := resp.Header.Get("X-Amz-Server-Side-Encryption-Context"); got != sseContext {
			t.Errorf("%s has the context %q", key, got)
		}
	}
}
