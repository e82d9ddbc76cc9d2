package s3store_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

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

// A checkingClient would check the ETag and the size that a HEAD returns.
type checkingClient struct {
	s3store.S3API
	t *testing.T
}

func (c checkingClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.S3API.HeadObject(ctx, in, opts...)
	if err == nil && (out.ETag != nil || out.ContentLength != nil) {
		c.t.Errorf("a HEAD has the ETag %v and the size %v", out.ETag, out.ContentLength)
	}
	return out, err
}

func TestClientThatEncodesMetadataGetsNoMadeUpETagOrSize(t *testing.T) {
	putSeveral(t, checkingClient{s3.New(encodingServer(t), codec(true)), t})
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

func TestClientThatCachesAMadeUpResponseFailsToRead(t *testing.T) {
	c := &cachingClient{S3API: s3.New(encodingServer(t), codec(true))}
	putSeveral(t, c)
	if obj, err := s3store.New(c, "bucket", nil).Head(t.Context(), "k", guard.HeadOptions{}); err == nil || !strings.Contains(err.Error(), "ETag") {
		t.Errorf("found %+v, %v", obj, err)
	}
}

// A persistentClient repeats a canceled HEAD while its context lasts, as a client does that merges concurrent HEADs.
type persistentClient struct {
	s3store.S3API
	t *testing.T
}

func (c persistentClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.S3API.HeadObject(ctx, in, opts...)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		c.t.Error("a HEAD was canceled, but its context was not, so the client would repeat it")
	}
	return out, err
}

func TestWrapperThatWritesABackupRepeatsNoHead(t *testing.T) {
	putSeveral(t, persistentClient{backupFirstClient{s3.New(encodingServer(t))}, t})
}
