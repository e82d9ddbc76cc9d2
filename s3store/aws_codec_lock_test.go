package s3store_test

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// oneAtATime returns middleware that allows one call at a time. Another call waits, or else fails.
func oneAtATime(waits bool) func(*s3.Options) {
	busy := make(chan struct{}, 1)
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("oneAtATime", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			if !waits && len(busy) > 0 {
				return middleware.InitializeOutput{}, middleware.Metadata{}, errors.New("too many calls")
			}
			busy <- struct{}{}
			defer func() { <-busy }()
			return next.HandleInitialize(ctx, in)
		}), middleware.After)
	})
}

// A valueClient changes each record that it writes, and with decode each one that it reads.
type valueClient struct {
	*s3.Client
	encode func(string) string
	decode func(string) (string, error)
}

func (c valueClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	in.Metadata[guard.RecordKey] = c.encode(in.Metadata[guard.RecordKey])
	return c.Client.PutObject(ctx, in, opts...)
}

func (c valueClient) CreateMultipartUpload(
	ctx context.Context, in *s3.CreateMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CreateMultipartUploadOutput, error) {
	in.Metadata[guard.RecordKey] = c.encode(in.Metadata[guard.RecordKey])
	return c.Client.CreateMultipartUpload(ctx, in, opts...)
}

func (c valueClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.Client.HeadObject(ctx, in, opts...)
	if err == nil && c.decode != nil {
		out.Metadata[guard.RecordKey], err = c.decode(out.Metadata[guard.RecordKey])
	}
	return out, err
}

// recordingClient returns a client whose writes succeed, and add their record and body to sent.
func recordingClient(sent *[]string, opts ...func(*s3.Options)) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			var body []byte
			if r.Body != nil {
				body, _ = io.ReadAll(r.Body)
			}
			*sent = append(*sent, r.Header.Get("X-Amz-Meta-"+guard.RecordKey)+string(body))
			return &http.Response{
				StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e"`}}, Request: r,
				Body: io.NopCloser(strings.NewReader("<Result><UploadId>u</UploadId></Result>")),
			}, nil
		}),
	}, opts...)
}

func TestClientThatChangesMetadataAndLimitsItsCalls(t *testing.T) {
	const record = "r1:newer"
	toBase64 := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	fromBase64 := func(s string) (string, error) {
		b, err := base64.StdEncoding.DecodeString(s)
		return string(b), err
	}
	toHex := func(s string) string { return hex.EncodeToString([]byte(s)) }
	fromHex := func(s string) (string, error) {
		b, err := hex.DecodeString(s)
		return string(b), err
	}
	for name, c := range map[string]struct {
		client valueClient
		want   string
	}{
		"base64":                   {valueClient{encode: toBase64, decode: fromBase64}, toBase64(record)},
		"hex":                      {valueClient{encode: toHex, decode: fromHex}, toHex(record)},
		"hex without decoding":     {valueClient{encode: toHex}, record},
		"escapes":                  {valueClient{encode: url.QueryEscape, decode: url.QueryUnescape}, record},
		"appends":                  {valueClient{encode: func(s string) string { return s + ";env=prod" }}, record},
		"another record in base64": {valueClient{encode: func(string) string { return toBase64("r1:older") }, decode: fromBase64}, record},
		"another record in hex":    {valueClient{encode: func(string) string { return toHex("r1:older") }, decode: fromHex}, record},
	} {
		for _, waits := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				var sent []string
				c.client.Client = recordingClient(&sent, oneAtATime(waits))
				h := guard.Headers{Metadata: map[string]string{guard.RecordKey: record}}
				s := s3store.New(c.client, "bucket", nil)
				begin := time.Now()
				for range 2 {
					if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h, Body: guard.Bytes([]byte("!"))}); err != nil {
						t.Errorf("%s, waits %t: %v", name, waits, err)
					}
				}
				if waited := time.Since(begin); waited > time.Second {
					t.Errorf("%s, waits %t: two writes waited for %v", name, waits, waited)
				}
				_, err := s3store.New(c.client, "bucket", nil).CreateUpload(t.Context(), "k", guard.UploadRequest{Headers: h})
				if err != nil || !slices.Equal(sent, []string{c.want + "!", c.want + "!", c.want}) {
					t.Errorf("%s, waits %t: sent %q, %v", name, waits, sent, err)
				}
			})
		}
	}
}

// An encodedBackupClient writes each object as it is, and then a backup with an escaped record.
type encodedBackupClient struct{ *s3.Client }

func (c encodedBackupClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := c.Client.PutObject(ctx, in, opts...)
	if err == nil {
		escaped := map[string]string{guard.RecordKey: url.QueryEscape(in.Metadata[guard.RecordKey])}
		_, err = c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("backup"), Key: in.Key, Metadata: escaped}, opts...)
	}
	return out, err
}

func TestClientThatLimitsItsCallsSendsAConditionOnce(t *testing.T) {
	var sent []string
	s := s3store.New(encodedBackupClient{recordingClient(&sent, oneAtATime(false))}, "bucket", nil)
	h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:record"}}
	if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil || len(sent) != 2 {
		t.Errorf("sent %q, %v", sent, err)
	}
}
