package s3store_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// A breakerClient keeps the errors of its HEADs, which a circuit breaker would count.
type breakerClient struct {
	s3store.S3API
	failures []error
}

func (c *breakerClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.S3API.HeadObject(ctx, in, opts...)
	if err != nil {
		c.failures = append(c.failures, err)
	}
	return out, err
}

// A backupFirstClient writes an empty backup before each object.
type backupFirstClient struct{ s3store.S3API }

func (c backupFirstClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	if _, err := c.S3API.PutObject(ctx, &s3.PutObjectInput{Bucket: new("backup"), Key: in.Key}, opts...); err != nil {
		return nil, err
	}
	return c.S3API.PutObject(ctx, in, opts...)
}

// putSeveral writes five fence records through one Store.
func putSeveral(t *testing.T, client s3store.S3API) {
	t.Helper()
	s := s3store.New(client, "bucket", nil)
	for range 5 {
		h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:record"}}
		if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWrapperThatWritesABackupSeesOnlyCancellations(t *testing.T) {
	c := &breakerClient{S3API: backupFirstClient{s3.New(encodingServer(t))}}
	putSeveral(t, c)
	if slices.ContainsFunc(c.failures, func(err error) bool { return !errors.Is(err, context.Canceled) }) {
		t.Errorf("the HEADs failed with %v", c.failures)
	}
}

func TestClientThatEncodesMetadataSeesOneFailure(t *testing.T) {
	c := &breakerClient{S3API: s3.New(encodingServer(t), codec(true))}
	putSeveral(t, c)
	if len(c.failures) != 1 {
		t.Errorf("the HEADs failed with %v", c.failures)
	}
}

// A loggingClient uses the fields that the response to every HEAD has.
type loggingClient struct {
	s3store.S3API
	t *testing.T
}

func (c loggingClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.S3API.HeadObject(ctx, in, opts...)
	if err == nil && (!strings.HasPrefix(aws.ToString(out.ETag), `"`) || out.ContentLength == nil || out.LastModified == nil) {
		c.t.Errorf("a HEAD has the ETag %v, the size %v and the time %v", out.ETag, out.ContentLength, out.LastModified)
	}
	return out, err
}

func TestClientThatEncodesMetadataGetsTheUsualFields(t *testing.T) {
	putSeveral(t, loggingClient{s3.New(encodingServer(t), codec(true)), t})
}

// A cachingClient returns the result of its first HEAD for ever.
type cachingClient struct {
	s3store.S3API
	cached *s3.HeadObjectOutput
}

func (c *cachingClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (out *s3.HeadObjectOutput, err error) {
	if c.cached == nil {
		c.cached, err = c.S3API.HeadObject(ctx, in, opts...)
	}
	return c.cached, err
}

func TestClientThatCachesAMadeUpResponseFindsNoObject(t *testing.T) {
	c := &cachingClient{S3API: s3.New(encodingServer(t), codec(true))}
	putSeveral(t, c)
	if obj, err := s3store.New(c, "bucket", nil).Head(t.Context(), "k", guard.HeadOptions{}); err == nil {
		t.Errorf("found %+v", obj)
	}
}
