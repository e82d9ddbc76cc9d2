package s3store_test

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestAWSTraitsFollowTheOptions(t *testing.T) {
	for _, o := range []s3store.Options{{}, {UniqueETags: true, ACL: "private"}} {
		want := engine.Traits{Remote: true, StreamsParts: true, UniqueETags: o.UniqueETags, DefaultACL: o.ACL}
		if got := s3store.NewAWSAdapter(scriptedClient(script(stored)), "bucket", &o).Traits(); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestAWSPutHasItsSizeAndTheDefaultsInItsInput(t *testing.T) {
	var put s3.PutObjectInput
	noting := middleware.InitializeMiddlewareFunc("noting", func(
		ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		put = *in.Parameters.(*s3.PutObjectInput)
		return next.HandleInitialize(ctx, in)
	})
	c := s3.New(scriptedClient(script(stored)).Options(), s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(noting, middleware.Before)
	}))
	s := s3store.NewAWSAdapter(c, "bucket", &s3store.Options{ACL: "private", SSE: "aws:kms", SSEKMSKeyID: "key"})
	_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("abc"))})
	if err != nil || aws.ToInt64(put.ContentLength) != 3 || put.ACL != "private" || put.ServerSideEncryption != "aws:kms" || aws.ToString(put.SSEKMSKeyId) != "key" {
		t.Errorf("%v, with %+v", err, put)
	}
}

// The store would reject a checksum that the upload was not created with.
func TestAWSPartGetsNoDefaultChecksum(t *testing.T) {
	store := script(stored)
	c := s3.New(scriptedClient(store).Options(), func(o *s3.Options) { o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenSupported })
	if _, err := s3store.NewAWSAdapter(c, "bucket", nil).UploadPart(t.Context(), engine.Upload{Key: "k", ID: "u"}, 1, engine.Bytes([]byte("abc"))); err != nil {
		t.Fatal(err)
	}
	for name := range store.requests[0].Header {
		if name == "X-Amz-Trailer" || strings.Contains(name, "Checksum") {
			t.Errorf("the part has the header %s", name)
		}
	}
}
