package s3store_test

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/s3store"
)

// oneAtATime returns middleware that makes each call wait for the previous one, unless its operation is exempt.
func oneAtATime(exempt ...string) func(*s3.Options) {
	busy := make(chan struct{}, 1)
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		if slices.Contains(exempt, stack.ID()) {
			return nil
		}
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

func (c valueClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.Client.HeadObject(ctx, in, opts...)
	if err == nil && c.decode != nil {
		out.Metadata[guard.RecordKey], err = c.decode(out.Metadata[guard.RecordKey])
	}
	return out, err
}

// recordingClient returns a client whose writes succeed, and add their record to sent.
func recordingClient(sent *[]string, opts ...func(*s3.Options)) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			*sent = append(*sent, r.Header.Get("X-Amz-Meta-"+guard.RecordKey))
			return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e"`}}, Body: http.NoBody, Request: r}, nil
		}),
	}, opts...)
}

func toHex(s string) string { return hex.EncodeToString([]byte(s)) }

func fromHex(s string) (string, error) {
	b, err := hex.DecodeString(s)
	return string(b), err
}

func fromHexIfEncoded(s string) (string, error) {
	if decoded, err := fromHex(s); err == nil {
		return decoded, nil
	}
	return s, nil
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
	}{
		"base64":                   {valueClient{encode: toBase64, decode: fromBase64}, toBase64(record)},
		"escapes":                  {valueClient{encode: url.QueryEscape, decode: url.QueryUnescape}, record},
		"hex":                      {valueClient{encode: toHex, decode: fromHex}, record},
		"appends":                  {valueClient{encode: func(s string) string { return s + ";env=prod" }}, record},
		"another record in base64": {valueClient{encode: func(string) string { return toBase64("r1:older") }, decode: fromBase64}, record},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent []string
			c.client.Client = recordingClient(&sent, oneAtATime())
			ctx, log := warnings(t)
			s := s3store.New(c.client, "bucket", nil)
			for range 2 {
				h := guard.Headers{Metadata: map[string]string{guard.RecordKey: record}}
				if _, err := s.Put(ctx, "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
			if !slices.Equal(sent, []string{c.want, c.want}) || strings.Count(log.String(), "WARN") != 1 {
				t.Errorf("%s: sent %q, and logged %q", name, sent, log)
			}
		})
	}
}

// With the warning's fix, concurrent writes don't wait, and keep the encoding that the client needs.
func TestClientThatExemptsHeadsFromItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		ctx, log := warnings(t)
		s := s3store.New(valueClient{recordingClient(&sent, oneAtATime("HeadObject")), toHex, fromHex}, "bucket", nil)
		begin := time.Now()
		var writers sync.WaitGroup
		for range 2 {
			writers.Go(func() {
				h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:record"}}
				if _, err := s.Put(ctx, "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		if want := toHex("r1:record"); !slices.Equal(sent, []string{want, want}) || log.Len() > 0 || time.Since(begin) > 0 {
			t.Errorf("sent %q after %v, and logged %q", sent, time.Since(begin), log)
		}
	})
}

// A clientLog writes each line to S3.
type clientLog struct {
	ctx    context.Context
	client *s3.Client
}

func (l clientLog) Write(line []byte) (int, error) {
	_, err := l.client.PutObject(l.ctx, &s3.PutObjectInput{Bucket: new("logs"), Key: new("line")})
	return len(line), err
}

func TestClientThatLimitsItsCallsCanStoreTheWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		client := recordingClient(&sent, oneAtATime())
		ctx := storefault.WithLogger(t.Context(), slog.New(slog.NewTextHandler(clientLog{t.Context(), client}, nil)))
		h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:record"}}
		_, err := s3store.New(valueClient{client, toHex, fromHexIfEncoded}, "bucket", nil).Put(ctx, "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h})
		if err != nil || len(sent) != 2 {
			t.Errorf("a write and a warning took %d requests: %v", len(sent), err)
		}
	})
}

// A client that misreads the plain values of one write may read those of the next, which plain readers need.
func TestClientThatNeededAnEncodingOnceIsAskedAgain(t *testing.T) {
	var sent []string
	decode := func(s string) (string, error) {
		if len(sent) == 0 {
			return fromHex(s)
		}
		return fromHexIfEncoded(s)
	}
	putSeveral(t, valueClient{recordingClient(&sent), toHex, decode})
	if sent[0] != toHex("r1:record") || sent[1] != "r1:record" {
		t.Errorf("sent %q", sent)
	}
}

// A failoverClient writes to a backup if a PUT fails.
type failoverClient struct {
	s3store.S3API
	failovers int
}

func (c *failoverClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := c.S3API.PutObject(ctx, in, opts...)
	if err != nil {
		c.failovers++
		return c.S3API.PutObject(ctx, &s3.PutObjectInput{Bucket: new("backup"), Key: in.Key, Metadata: in.Metadata}, opts...)
	}
	return out, nil
}

// A wrapper may act on any error, so s3fence must not fail a write in order to ask the client first.
func TestClientThatLimitsItsCallsSeesNoFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		c := &failoverClient{S3API: valueClient{recordingClient(&sent, oneAtATime()), toHex, fromHexIfEncoded}}
		putSeveral(t, c)
		if c.failovers > 0 || len(sent) != 5 {
			t.Errorf("five writes failed over %d times, and sent %q", c.failovers, sent)
		}
	})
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

// decodeHeadersAndStall returns middleware that decodes the record in a HEAD's response in place, and then stalls.
func decodeHeadersAndStall() func(*s3.Options) {
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("decode", func(
			ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
		) (middleware.DeserializeOutput, middleware.Metadata, error) {
			out, metadata, err := next.HandleDeserialize(ctx, in)
			if r, ok := out.RawResponse.(*smithyhttp.Response); ok && r.Request.Method == http.MethodHead {
				r.Header.Set("X-Amz-Meta-"+guard.RecordKey, "r1:record")
				<-ctx.Done()
			}
			return out, metadata, err
		}), middleware.After)
	})
}

func TestClientThatDecodesHeadersInPlaceKeepsItsEncoding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		putSeveral(t, recordingClient(&sent, codec(false), decodeHeadersAndStall()))
		if want := base64.StdEncoding.EncodeToString([]byte("r1:record")); sent[0] != want {
			t.Errorf("sent %q", sent)
		}
	})
}
