package s3store_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// A backupClient also writes each empty object under another prefix of the same bucket, whatever is there.
type backupClient struct{ *s3.Client }

func (c backupClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := c.Client.PutObject(ctx, in, opts...)
	if err == nil {
		_, err = c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: in.Bucket, Key: new("backup/" + *in.Key)}, opts...)
	}
	return out, err
}

func TestWrapperUsesTheOptionsForAnotherKey(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"e2"`)
		if (r.URL.Path == "/bucket/k") != (r.Header.Get("If-Match") == `"e1"`) {
			w.WriteHeader(http.StatusPreconditionFailed)
		}
	}))
	defer server.Close()
	s := s3store.New(backupClient{s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &server.URL, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})}, "bucket", nil)
	if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfMatch(`"e1"`)}); err != nil {
		t.Error(err)
	}
}
