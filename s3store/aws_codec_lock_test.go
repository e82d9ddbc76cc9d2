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
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// oneAtATime returns middleware that makes each call wait for the previous one.
func oneAtATime() func(*s3.Options) {
	busy := make(chan struct{}, 1)
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("oneAtATime", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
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

func toHex(s string) string { return hex.EncodeToString([]byte(s)) }

func fromHex(s string) (string, error) {
	b, err := hex.DecodeString(s)
	return string(b), err
}

func TestClientThatChangesMetadataAndLimitsItsCalls(t *testing.T) {
	const record = "r1:newer"
	toBase64 := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	fromBase64 := func(s string) (string, error) {
		b, err := base64.StdEncoding.DecodeString(s)
		return string(b), err
	}
	for name, c := range map[string]struct {
		client valueClient
		want   string
		stops  int // the writes that fail inside the client, and are repeated
	}{
		"base64":                   {valueClient{encode: toBase64, decode: fromBase64}, toBase64(record), 0},
		"escapes":                  {valueClient{encode: url.QueryEscape, decode: url.QueryUnescape}, record, 0},
		"redacts":                  {valueClient{encode: func(string) string { return "***" }}, record, 0},
		"hex":                      {valueClient{encode: toHex, decode: fromHex}, toHex(record), 2},
		"hex without decoding":     {valueClient{encode: toHex}, record, 1},
		"appends":                  {valueClient{encode: func(s string) string { return s + ";env=prod" }}, record, 1},
		"another record in base64": {valueClient{encode: func(string) string { return toBase64("r1:older") }, decode: fromBase64}, record, 1},
		"another record in hex":    {valueClient{encode: func(string) string { return toHex("r1:older") }, decode: fromHex}, record, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent []string
			c.client.Client = recordingClient(&sent, oneAtATime())
			client := &flatteningClient{S3API: c.client}
			h := guard.Headers{Metadata: map[string]string{guard.RecordKey: record}}
			s := s3store.New(client, "bucket", nil)
			for range 2 {
				if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h, Body: guard.Bytes([]byte("!"))}); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
			if client.cancelled != c.stops {
				t.Errorf("%s: two writes were cancelled %d times", name, client.cancelled)
			}
			_, err := s3store.New(client, "bucket", nil).CreateUpload(t.Context(), "k", guard.UploadRequest{Headers: h})
			if err != nil || !slices.Equal(sent, []string{c.want + "!", c.want + "!", c.want}) {
				t.Errorf("%s: sent %q, %v", name, sent, err)
			}
		})
	}
}

// A client that has encoded our record in one write may copy an older one in the next.
func TestClientThatLimitsItsCallsStoresNoOtherRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		records := []string{"r1:newer", "r1:older"}
		s := s3store.New(valueClient{recordingClient(&sent, oneAtATime()), func(string) string { return toHex(records[len(sent)]) }, fromHex}, "bucket", nil)
		for range records {
			h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:newer"}}
			if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil {
				t.Error(err)
			}
		}
		if !slices.Equal(sent, []string{toHex("r1:newer"), "r1:newer"}) {
			t.Errorf("sent %q", sent)
		}
	})
}

// A flatteningClient counts its cancelled PUTs, and keeps only the text of a PUT's error.
type flatteningClient struct {
	s3store.S3API
	cancelled int
}

func (c *flatteningClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := c.S3API.PutObject(ctx, in, opts...)
	if errors.Is(err, context.Canceled) {
		c.cancelled++
	}
	if err != nil {
		return nil, errors.New(err.Error())
	}
	return out, nil
}

// A slowClient delays one of its HEADs for longer than a write waits.
type slowClient struct {
	s3store.S3API
	slow  int64
	heads atomic.Int64
}

func (c *slowClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	if c.heads.Add(1) == c.slow {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return c.S3API.HeadObject(ctx, in, opts...)
}

func TestClientThatWasSlowOnceIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		putSeveral(t, &slowClient{S3API: recordingClient(&sent, codec(false)), slow: 1})
		if sent[1] != "r1:record" {
			t.Errorf("sent %q", sent)
		}
	})
}

func TestClientThatHasAnsweredIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		c := &slowClient{S3API: codecClient{recordingClient(&sent)}, slow: 3}
		putSeveral(t, c)
		if len(slices.Compact(sent)) != 1 || c.heads.Load() != 3 {
			t.Errorf("sent %q after %d HEADs", sent, c.heads.Load())
		}
	})
}

// An encodedBackupClient writes each object as it is, and a backup with the same condition and an encoded record.
// It ignores the backup's errors.
type encodedBackupClient struct {
	*s3.Client
	backupFirst bool
}

func (c encodedBackupClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	backUp := func() {
		encoded := map[string]string{guard.RecordKey: toHex(in.Metadata[guard.RecordKey])}
		_, _ = c.Client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("backup"), Key: in.Key, Metadata: encoded, IfNoneMatch: in.IfNoneMatch}, opts...)
	}
	if c.backupFirst {
		backUp()
	} else {
		defer backUp()
	}
	return c.Client.PutObject(ctx, in, opts...)
}

func TestClientThatLimitsItsCallsSendsEachWriteOnce(t *testing.T) {
	for _, backupFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var sent []string
			putSeveral(t, encodedBackupClient{recordingClient(&sent, oneAtATime()), backupFirst})
			if len(sent) != 10 {
				t.Errorf("backup first %t: five writes and their backups were sent as %q", backupFirst, sent)
			}
		})
	}
}

// A tidyClient deletes a marker after each PUT, whatever its result.
type tidyClient struct {
	s3store.S3API
	t *testing.T
}

func (c tidyClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := c.S3API.PutObject(ctx, in, opts...)
	if _, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: in.Bucket, Key: new("marker")}, opts...); err != nil {
		c.t.Error(err)
	}
	return out, err
}

func TestClientThatLimitsItsCallsCleansUpAfterAStoppedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		putSeveral(t, tidyClient{valueClient{recordingClient(new([]string), oneAtATime()), toHex, fromHex}, t})
	})
}
