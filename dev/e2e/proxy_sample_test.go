//go:build unix

package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

func hideAcceptEncoding(stack *middleware.Stack) error {
	if setter, err := stack.Finalize.Remove("DisableAcceptEncodingGzip"); err == nil {
		return stack.Finalize.Add(setter, middleware.After)
	}
	return nil
}

// Behind a proxy that rewrites Accept-Encoding, a Go client needs the manual's middleware, with or without s3fence.
func TestSampleThatHidesAcceptEncoding(t *testing.T) {
	t.Parallel()
	sample := regexp.MustCompile("(?s)```go\n(func hideAcceptEncoding.*?)```").FindStringSubmatch(readDocs(t, "docs/reference/stores.md"))
	if sample == nil || !strings.Contains(readDocs(t, "dev/e2e/proxy_sample_test.go"), sample[1]) {
		t.Error("the manual has another hideAcceptEncoding than this file")
	}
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
