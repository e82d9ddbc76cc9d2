package s3store_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// A tenantClient adds a prefix to each key, and copies only the fields that it knows. It writes a backup first.
type tenantClient struct{ *s3.Client }

func (c tenantClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	if _, err := c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: in.Bucket, Key: new("backup/" + *in.Key)}, opts...); err != nil {
		return nil, err
	}
	return c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: in.Bucket, Key: new("tenant/" + *in.Key), Body: in.Body, Metadata: in.Metadata}, opts...)
}

func (c tenantClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return c.Client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: in.Bucket, Key: new("tenant/" + *in.Key)}, opts...)
}

func TestWrapperThatRenamesKeysKeepsTheCondition(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		condition := r.Header.Get("If-Match")
		if r.Method != http.MethodPut || (condition != "") != (r.URL.Path == "/bucket/tenant/k") {
			t.Errorf("%s %s with If-Match %q", r.Method, r.URL.Path, condition)
		}
		w.Header().Set("ETag", `"newer"`)
		if condition != "" {
			w.WriteHeader(http.StatusPreconditionFailed)
		}
	}))
	defer server.Close()
	s := s3store.New(tenantClient{s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &server.URL, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})}, "bucket", nil)
	if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfMatch(`"older"`)}); !errors.Is(err, guard.ErrPreconditionFailed) {
		t.Error(err)
	}
}

// A migratingClient moves each key to another bucket as it writes it, and drops the condition.
type migratingClient struct {
	*s3.Client
	moved map[string]string
}

func (c migratingClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	c.moved[*in.Key] = "-v2"
	return c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: new(*in.Bucket + "-v2"), Key: in.Key}, opts...)
}

func (c migratingClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return c.Client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new(*in.Bucket + c.moved[*in.Key]), Key: in.Key}, opts...)
}

func TestWrapperThatRenamesAKeyAsItWritesKeepsTheCondition(t *testing.T) {
	for _, slow := range []int64{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			client, last := compliant()
			s := s3store.New(&slowClient{S3API: migratingClient{client, make(map[string]string)}, slow: slow}, "bucket", nil)
			for i, key := range []string{"a", "b", "c"} {
				_, err := s.Put(t.Context(), key, guard.PutRequest{Condition: guard.IfAbsent()})
				// The write whose HEAD times out can't tell a renamed key from a backup.
				if err != nil || (int64(i) >= slow && last().Header.Get("If-None-Match") != "*") {
					t.Errorf("%s after %d slow HEADs: sent %v, %v", key, slow, last().Header, err)
				}
			}
		})
	}
}
