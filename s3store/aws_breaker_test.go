package s3store_test

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// A watchedClient writes a backup before each object. It counts its HEADs and their failures, as a circuit breaker does.
type watchedClient struct {
	*s3.Client
	heads, failures int
}

func (c *watchedClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	if _, err := c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("backup"), Key: in.Key}, opts...); err != nil {
		return nil, err
	}
	return c.Client.PutObject(ctx, in, opts...)
}

func (c *watchedClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.Client.HeadObject(ctx, in, opts...)
	c.heads++
	if err != nil {
		c.failures++
	}
	return out, err
}

// putSeveral writes fence records through client.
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

func TestWrapperThatWritesABackupSeesNoFailure(t *testing.T) {
	c := &watchedClient{Client: s3.New(encodingServer(t))}
	putSeveral(t, c)
	if c.heads > 1 || c.failures > 0 {
		t.Errorf("the wrapper saw %d HEADs, of which %d failed", c.heads, c.failures)
	}
}

func TestClientThatEncodesMetadataSeesOneFailure(t *testing.T) {
	c := &watchedClient{Client: s3.New(encodingServer(t), codec(true))}
	putSeveral(t, c)
	if c.failures > 1 {
		t.Errorf("%d HEADs failed", c.failures)
	}
}

// A cacheClient saves the result of each HEAD.
type cacheClient struct {
	*s3.Client
	cached map[string]*s3.HeadObjectOutput
}

func (c cacheClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.Client.HeadObject(ctx, in, opts...)
	if err == nil {
		c.cached[*in.Key] = out
	}
	return out, err
}

func TestClientThatEncodesMetadataCachesNoMadeUpObject(t *testing.T) {
	c := cacheClient{s3.New(encodingServer(t), codec(true)), make(map[string]*s3.HeadObjectOutput)}
	putSeveral(t, c)
	if out := c.cached["k"]; out != nil && out.ETag == nil {
		t.Error("the cache has an object without an ETag")
	}
}
