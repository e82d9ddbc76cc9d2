package probe

import (
	"errors"
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/likeaws"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// The three parts of a full run meet R2's rule. A store that refuses them has a limit.
func TestThreeParts(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	proxy, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	proxy.AsR2(0)
	c, bucket := serverstest.S3Client(serverstest.At(m, proxy.URL())), serverstest.Name(t)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	p := &probe{Target: Target{Store: front.Unseal(s3store.New(c, bucket, nil)), S3: c, Bucket: bucket}, run: "run"}
	if f, err := p.multipartParts(t.Context()); err != nil || f.verdict != Pass {
		t.Errorf("%+v, %v", f, err)
	}
	proxy.Add(faultproxy.Rule{Method: "POST", Query: "uploadId", Nth: 2, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: 400}})
	if f, err := p.multipartParts(t.Context()); err != nil || f.limit != LimitMultipartParts {
		t.Errorf("%+v, %v", f, err)
	}
}

// Ceph 16 completes an upload without an ETag. That check can't be tried, and the others go on.
func TestAnswerWithoutETagEndsOneCheck(t *testing.T) {
	if err := step("create", fmt.Errorf("complete: %w", sdkerr.ErrNoETag)); !errors.As(err, new(*stepError)) {
		t.Errorf("%v ends the run", err)
	}
}

func TestCompletionsRejectedInsideA200(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	c, bucket := serverstest.S3Client(serverstest.At(m, likeaws.Proxy(t, m.URL))), serverstest.Name(t)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	p := &probe{Target: Target{Store: front.Unseal(s3store.New(c, bucket, nil)), S3: c, Bucket: bucket}, run: "run"}
	if f, err := p.multipartIfMatch(t.Context()); err != nil || f.verdict != Pass {
		t.Errorf("%+v, %v", f, err)
	}
}
