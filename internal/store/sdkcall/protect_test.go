package sdkcall_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

const (
	token   = "X-Amz-Meta-Fence-Token"
	ifMatch = "If-Match"
)

// editing returns a client whose middleware edits the headers of each write, and the headers that it sent last.
func editing(edit func(http.Header), more ...func(*s3.Options)) (*s3.Client, http.Header) {
	sent := make(http.Header)
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1"), Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider("id", "secret", ""),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			clear(sent)
			for name, values := range r.Header {
				name = http.CanonicalHeaderKey(name)
				sent[name] = append(sent[name], values...)
			}
			return nil, errors.New("no store")
		}),
		APIOptions: []func(*middleware.Stack) error{func(stack *middleware.Stack) error {
			return stack.Build.Add(middleware.BuildMiddlewareFunc("edit", func(
				ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler,
			) (middleware.BuildOutput, middleware.Metadata, error) {
				if r := in.Request.(*smithyhttp.Request); r.Method != http.MethodHead {
					edit(r.Header)
				}
				return next.HandleBuild(ctx, in)
			}), middleware.After)
		}},
	}, more...), sent
}

func wantHeaders(t *testing.T, sent http.Header, want map[string]string) {
	t.Helper()
	for name, value := range want {
		if got := strings.Join(sent.Values(name), ","); got != value {
			t.Errorf("%s is %q, want %q", name, got, value)
		}
	}
}

func put(bucket, key string) *s3.PutObjectInput {
	return &s3.PutObjectInput{Bucket: &bucket, Key: &key, IfMatch: new("etag"), Metadata: map[string]string{"fence-token": "7", "author": "me"}}
}

// send calls the operation of an input.
func send(t *testing.T, c *s3.Client, input any, option func(*s3.Options)) {
	switch in := input.(type) {
	case *s3.PutObjectInput:
		_, _ = c.PutObject(t.Context(), in, option)
	case *s3.CreateMultipartUploadInput:
		_, _ = c.CreateMultipartUpload(t.Context(), in, option)
	case *s3.UploadPartCopyInput:
		_, _ = c.UploadPartCopy(t.Context(), in, option)
	case *s3.CompleteMultipartUploadInput:
		_, _ = c.CompleteMultipartUpload(t.Context(), in, option)
	case *s3.DeleteObjectInput:
		_, _ = c.DeleteObject(t.Context(), in, option)
	}
}

// Each operation is sent with its record and its condition, although middleware removes them.
func TestRestoresEachOperation(t *testing.T) {
	b, id, etag, none, part := new("b"), new("id"), new("etag"), new("*"), new(int32(1))
	record := map[string]string{"fence-token": "7"}
	for name, tt := range map[string]struct {
		input func(key, condition *string) any
		value *string
		want  map[string]string
	}{
		"replace": {func(key, c *string) any { return &s3.PutObjectInput{Bucket: b, Key: key, IfMatch: c, Metadata: record} },
			etag, map[string]string{token: "7", ifMatch: "etag", "If-None-Match": ""}},
		"create": {func(key, c *string) any { return &s3.PutObjectInput{Bucket: b, Key: key, IfNoneMatch: c} },
			none, map[string]string{"If-None-Match": "*", ifMatch: ""}},
		"begin": {func(key, _ *string) any { return &s3.CreateMultipartUploadInput{Bucket: b, Key: key, Metadata: record} },
			nil, map[string]string{token: "7"}},
		"copy a part": {func(key, c *string) any {
			return &s3.UploadPartCopyInput{Bucket: b, Key: key, UploadId: id, PartNumber: part, CopySource: new("b/from"), CopySourceIfMatch: c}
		}, etag, map[string]string{"X-Amz-Copy-Source-If-Match": "etag"}},
		"complete over an object": {func(key, c *string) any {
			return &s3.CompleteMultipartUploadInput{Bucket: b, Key: key, UploadId: id, IfMatch: c}
		}, etag, map[string]string{ifMatch: "etag"}},
		"complete a new object": {func(key, c *string) any {
			return &s3.CompleteMultipartUploadInput{Bucket: b, Key: key, UploadId: id, IfNoneMatch: c}
		}, none, map[string]string{"If-None-Match": "*"}},
		"delete": {func(key, c *string) any { return &s3.DeleteObjectInput{Bucket: b, Key: key, IfMatch: c} },
			etag, map[string]string{ifMatch: "etag"}},
	} {
		t.Run(name, func(t *testing.T) {
			client, sent := editing(func(h http.Header) {
				for name := range tt.want {
					h.Del(name)
				}
			})
			ours := tt.input(new("k"), tt.value)
			send(t, client, ours, sdkcall.Protect)
			wantHeaders(t, sent, tt.want)
			for name, value := range tt.want {
				if value != "" && !strings.Contains(sent.Get("Authorization"), strings.ToLower(name)) {
					t.Errorf("%s is not signed", name)
				}
			}
		})
	}
}

func TestKeepsOnlyHarmlessEdits(t *testing.T) {
	for name, tt := range map[string]struct {
		key  string
		edit func(http.Header)
		want map[string]string
	}{
		"a second spelling":     {"k", func(h http.Header) { h["x-amz-meta-fence-token"] = []string{"7"} }, map[string]string{token: "7"}},
		"an added condition":    {"k", func(h http.Header) { h.Set("If-None-Match", "*") }, map[string]string{"If-None-Match": "*"}},
		"a quoted ETag":         {"k", func(h http.Header) { h.Set(ifMatch, `"etag"`) }, map[string]string{ifMatch: `"etag"`}},
		"the user's metadata":   {"k", func(h http.Header) { h.Del("X-Amz-Meta-Author") }, map[string]string{"X-Amz-Meta-Author": ""}},
		"s3fence's own objects": {".s3fence/k", func(h http.Header) { h.Del("X-Amz-Meta-Author") }, map[string]string{"X-Amz-Meta-Author": "me"}},
	} {
		t.Run(name, func(t *testing.T) {
			client, sent := editing(tt.edit)
			send(t, client, put("b", tt.key), sdkcall.Protect)
			wantHeaders(t, sent, tt.want)
		})
	}
}

func TestReadsTheInputBeforeMiddlewareDoes(t *testing.T) {
	client, sent := editing(func(http.Header) {}, s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("assign", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			in.Parameters.(*s3.PutObjectInput).Metadata = map[string]string{"team": "sales"}
			return next.HandleInitialize(ctx, in)
		}), middleware.Before)
	}))
	send(t, client, put("b", "k"), sdkcall.Protect)
	wantHeaders(t, sent, map[string]string{token: "7", "X-Amz-Meta-Team": "sales"})
}

// A time-limited request is signed after all middleware has run, so it needs its headers once more then.
func TestRestoresAfterTheSigner(t *testing.T) {
	client, sent := editing(func(http.Header) {}, s3.WithAPIOptions(func(stack *middleware.Stack) error {
		_, err := stack.Finalize.Remove("Signing")
		return errors.Join(err, stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("late", func(
			ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
		) (middleware.DeserializeOutput, middleware.Metadata, error) {
			in.Request.(*smithyhttp.Request).Header.Del(ifMatch)
			return next.HandleDeserialize(ctx, in)
		}), middleware.After))
	}))
	send(t, client, put("b", "k"), sdkcall.Protect)
	wantHeaders(t, sent, map[string]string{ifMatch: "etag"})
}
