//go:build unix

package e2e

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// hideAcceptEncoding does what docs/reference/stores.md#behind-a-proxy describes.
func hideAcceptEncoding(stack *middleware.Stack) error {
	if setter, err := stack.Finalize.Remove("DisableAcceptEncodingGzip"); err == nil {
		return stack.Finalize.Add(setter, middleware.After)
	}
	return nil
}

// Behind a proxy that rewrites Accept-Encoding, a Go client needs that middleware, with or without s3fence.
func TestSampleThatHidesAcceptEncoding(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	u, endpoint := proxied(t, asCloudflare)
	plain := serverstest.S3Client(serverstest.At(u.minio, endpoint))
	if err := everyCall(ctx, plain, u.bucket, "plain/"); err == nil || !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
		t.Errorf("without the middleware: %v", err)
	}
	client := s3.New(plain.Options(), s3.WithAPIOptions(hideAcceptEncoding))
	if err := everyCall(ctx, client, u.bucket, "plain/"); err != nil {
		t.Errorf("without s3fence: %v", err)
	}
	ownTwice(ctx, t, client, u)
}
