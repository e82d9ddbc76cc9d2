package s3store_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// overHTTP returns a client with the SDK's own HTTP client. Its store accepts every request, but no If-Match
// in a HEAD or in the bucket "backup".
func overHTTP(t *testing.T) *s3.Client {
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"e2"`)
		if (r.Method == http.MethodHead || strings.HasPrefix(r.URL.Path, "/backup/")) && r.Header.Get("If-Match") != "" {
			w.WriteHeader(http.StatusPreconditionFailed)
		}
		w.Write([]byte(`<Result><ETag>"e2"</ETag></Result>`))
	}))
	t.Cleanup(store.Close)
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &store.URL, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})
}

// A patientClient gives the copy of a part a timeout of its own.
type patientClient struct{ *s3.Client }

func (c patientClient) UploadPartCopy(ctx context.Context, in *s3.UploadPartCopyInput, opts ...func(*s3.Options)) (*s3.UploadPartCopyOutput, error) {
	return c.Client.UploadPartCopy(ctx, in, append(opts, func(o *s3.Options) {
		o.HTTPClient = o.HTTPClient.(*awshttp.BuildableClient).WithTimeout(time.Hour)
	})...)
}

func TestWrapperAdjustsTheHTTPClient(t *testing.T) {
	s := s3store.New(patientClient{overHTTP(t)}, "bucket", nil)
	if _, err := s.CopyPart(t.Context(), upload, 1, guard.CopySource{Key: "from", ETag: `"e1"`}); err != nil {
		t.Error(err)
	}
}

// A verifyingClient looks at each object that it has completed.
type verifyingClient struct{ *s3.Client }

func (c verifyingClient) CompleteMultipartUpload(
	ctx context.Context, in *s3.CompleteMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CompleteMultipartUploadOutput, error) {
	out, err := c.Client.CompleteMultipartUpload(ctx, in, opts...)
	if err == nil {
		_, err = c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: in.Bucket, Key: in.Key}, opts...)
	}
	return out, err
}

func TestWrapperUsesTheOptionsForAnotherCall(t *testing.T) {
	s := s3store.New(verifyingClient{overHTTP(t)}, "bucket", nil)
	req := guard.CompleteRequest{Condition: guard.IfMatch(`"e1"`).Within(longAgo), Parts: []guard.Part{{Number: 1, ETag: `"p"`}}}
	if _, err := s.CompleteUpload(t.Context(), upload, req); err != nil {
		t.Error(err)
	}
}

// A mirroringClient also writes each empty object to a second bucket, whatever is there.
type mirroringClient struct{ *s3.Client }

func (c mirroringClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := c.Client.PutObject(ctx, in, opts...)
	if err == nil {
		_, err = c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("backup"), Key: in.Key}, opts...)
	}
	return out, err
}

func TestWrapperUsesTheOptionsForAnotherBucket(t *testing.T) {
	s := s3store.New(mirroringClient{overHTTP(t)}, "bucket", nil)
	if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfMatch(`"e1"`).Within(longAgo)}); err != nil {
		t.Error(err)
	}
}

// A routingClient replaces the bucket and the metadata of a PUT.
type routingClient struct{ *s3.Client }

func (c routingClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	in.Bucket = new("tenant")
	in.Metadata = nil
	return c.Client.PutObject(ctx, in, opts...)
}

func TestRoutedWriteKeepsItsGuard(t *testing.T) {
	c, last := compliant(onInput("IfMatch", reflect.Value.SetZero))
	_, err := s3store.New(routingClient{c}, "bucket", nil).Put(t.Context(), "k", guard.PutRequest{
		Condition: guard.IfMatch(`"e1"`), Headers: guard.Headers{Metadata: map[string]string{guard.RecordKey: "record"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if h := last().Header; h.Get("If-Match") != `"e1"` || h.Get("X-Amz-Meta-Fence-Token") != "record" {
		t.Errorf("sent %v", h)
	}
}
