package sdkcall_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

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

// prefixing is a wrapper that adds a prefix to each key.
type prefixing struct{ *s3.Client }

func (p prefixing) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return p.Client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: in.Bucket, Key: new("team/" + *in.Key)}, opts...)
}

// Each operation is sent with its record and its condition, although middleware removes them, and a wrapper
// has renamed the key and dropped the condition.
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
			send(t, client, ours, sdkcall.ProtectAny)
			wantHeaders(t, sent, tt.want)
			for name, value := range tt.want {
				if value != "" && !strings.Contains(sent.Get("Authorization"), strings.ToLower(name)) {
					t.Errorf("%s is not signed", name)
				}
			}

			send(t, client, tt.input(new("team/k"), nil), new(sdkcall.Protector).Protect(ours, prefixing{client}))
			wantHeaders(t, sent, tt.want)

			send(t, client, tt.input(new("k.bak"), nil), new(sdkcall.Protector).Protect(ours, prefixing{client}))
			wantHeaders(t, sent, map[string]string{ifMatch: "", "If-None-Match": "", "X-Amz-Copy-Source-If-Match": ""})
		})
	}
}

func TestKeepsOnlyHarmlessEdits(t *testing.T) {
	for name, tt := range map[string]struct {
		key  string
		edit func(http.Header)
		want map[string]string
	}{
		"a changed record":      {"k", func(h http.Header) { h.Set(token, "8") }, map[string]string{token: "7"}},
		"a second spelling":     {"k", func(h http.Header) { h["x-amz-meta-fence-token"] = []string{"8"} }, map[string]string{token: "7"}},
		"a weakened condition":  {"k", func(h http.Header) { h.Set(ifMatch, "*") }, map[string]string{ifMatch: "etag"}},
		"an added condition":    {"k", func(h http.Header) { h.Set("If-None-Match", "*") }, map[string]string{"If-None-Match": "*"}},
		"a quoted ETag":         {"k", func(h http.Header) { h.Set(ifMatch, `"etag"`) }, map[string]string{ifMatch: `"etag"`}},
		"the user's metadata":   {"k", func(h http.Header) { h.Del("X-Amz-Meta-Author") }, map[string]string{"X-Amz-Meta-Author": ""}},
		"s3fence's own objects": {".s3fence/k", func(h http.Header) { h.Del("X-Amz-Meta-Author") }, map[string]string{"X-Amz-Meta-Author": "me"}},
	} {
		t.Run(name, func(t *testing.T) {
			client, sent := editing(tt.edit)
			send(t, client, put("b", tt.key), sdkcall.ProtectAny)
			wantHeaders(t, sent, tt.want)
		})
	}
}

// A wrapper's own calls keep the condition that the wrapper gave them.
func TestLeavesAWrappersOwnCalls(t *testing.T) {
	client, sent := editing(func(http.Header) {})
	for name, tt := range map[string]struct {
		calls []any
		want  map[string]string // of the last call
	}{
		"our object":        {[]any{&s3.PutObjectInput{Bucket: new("b"), Key: new("k")}}, map[string]string{ifMatch: "etag", token: "7"}},
		"another bucket":    {[]any{&s3.PutObjectInput{Bucket: new("backup"), Key: new("k")}}, map[string]string{ifMatch: "", token: "7"}},
		"another key":       {[]any{&s3.PutObjectInput{Bucket: new("b"), Key: new("k.bak")}}, map[string]string{ifMatch: "", token: "7"}},
		"another operation": {[]any{&s3.DeleteObjectInput{Bucket: new("b"), Key: new("k")}}, map[string]string{ifMatch: "", token: ""}},
		"after our object":  {[]any{put("b", "k"), &s3.PutObjectInput{Bucket: new("b"), Key: new("team/k")}}, map[string]string{ifMatch: ""}},
		"its own condition": {
			[]any{&s3.PutObjectInput{Bucket: new("b"), Key: new("team/k"), IfNoneMatch: new("*")}}, map[string]string{ifMatch: "", "If-None-Match": "*"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			option := new(sdkcall.Protector).Protect(put("b", "k"), prefixing{client})
			for _, call := range tt.calls {
				send(t, client, call, option)
			}
			wantHeaders(t, sent, tt.want)
		})
	}
}

// decoding is a wrapper that can read only values with a suffix.
type decoding struct {
	*s3.Client
	calls int
}

func (d *decoding) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	d.calls++
	out, err := d.Client.HeadObject(ctx, in, opts...)
	if err != nil {
		return nil, err
	}
	value, ok := strings.CutSuffix(out.Metadata["fence-token"], "!")
	if !ok {
		return nil, errors.New("not encoded")
	}
	out.Metadata["fence-token"] = value
	return out, nil
}

func TestKeepsARecordThatTheClientMustEncode(t *testing.T) {
	client, sent := editing(func(h http.Header) { h.Set(token, h.Get(token)+"!") })
	wrapper, in := &decoding{Client: client}, put("b", "k")
	send(t, client, in, new(sdkcall.Protector).Protect(in, wrapper))
	wantHeaders(t, sent, map[string]string{token: "7!"})
	if wrapper.calls != 2 {
		t.Errorf("%d calls of HeadObject, want one for each form", wrapper.calls)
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
	send(t, client, put("b", "k"), sdkcall.ProtectAny)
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
	send(t, client, put("b", "k"), sdkcall.ProtectAny)
	wantHeaders(t, sent, map[string]string{ifMatch: "etag"})
}

// busy is a wrapper whose HeadObject waits for the write.
type busy struct{}

func (busy) HeadObject(ctx context.Context, _ *s3.HeadObjectInput, _ ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// A write waits for HeadObject only if the response can matter, and is then sent with its own record.
func TestWaitsForABusyClient(t *testing.T) {
	begin := func(key string) any {
		return &s3.CreateMultipartUploadInput{Bucket: new("b"), Key: &key, Metadata: map[string]string{"fence-token": "7", "author": "me"}}
	}
	for name, tt := range map[string]struct {
		ours, call any
		edit       func(http.Header)
		want       bool
	}{
		"no edit":                           {put("b", "k"), put("b", "k"), func(http.Header) {}, false},
		"a removed record":                  {put("b", "k"), put("b", "k"), func(h http.Header) { h.Del(token) }, false},
		"a changed record":                  {put("b", "k"), put("b", "k"), func(h http.Header) { h.Set(token, "8") }, true},
		"another key, without a condition":  {begin("k"), begin("team/k"), func(http.Header) {}, false},
		"changed metadata of an own object": {begin(".s3fence/k"), begin(".s3fence/k"), func(h http.Header) { h.Set("X-Amz-Meta-Author", "you") }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, sent := editing(tt.edit)
				var p sdkcall.Protector
				send(t, client, tt.call, p.Protect(tt.ours, busy{}))
				wantHeaders(t, sent, map[string]string{token: "7"})
				if p.TimedOut() != tt.want {
					t.Errorf("TimedOut is %v", !tt.want)
				}
			})
		})
	}
}
