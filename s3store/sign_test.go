package s3store_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// longAgo is a limit far from any current clock.
var longAgo = guard.Limit{From: time.Date(2013, 5, 24, 10, 0, 0, 0, time.UTC), For: 35 * time.Second}

// limitedWrites are a write of each kind, with all that a request may carry.
var limitedWrites = []struct {
	name  string
	write func(context.Context, guard.Store, guard.Limit) (guard.PutResult, error)
	// signed are the headers that must be signed.
	signed []string
	answer string
}{
	{"put", func(ctx context.Context, s guard.Store, l guard.Limit) (guard.PutResult, error) {
		return s.Put(ctx, "a b+c/é", guard.PutRequest{
			Condition: guard.IfMatch(`"e1"`).Within(l), Body: guard.Bytes([]byte("body")),
			SSE: "aws:kms", SSEKMSKeyID: "key-1", Tags: map[string]string{"a": "b"},
			Headers: guard.Headers{
				ContentType: "text/csv", ContentEncoding: "x", ContentDisposition: "inline", ContentLanguage: "en",
				CacheControl: "no-store", Expires: "Wed, 02 Dec 2026 10:00:00 GMT", StorageClass: "STANDARD_IA", WebsiteRedirect: "/r",
				Metadata: map[string]string{guard.RecordKey: "r1", "two": "a  b"},
			},
		})
	}, []string{
		"host", "content-length", "if-match", "x-amz-meta-fence-token", "x-amz-meta-two", "content-type", "content-encoding",
		"content-disposition", "content-language", "cache-control", "expires", "x-amz-storage-class", "x-amz-website-redirect-location",
		"x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id", "x-amz-tagging", "x-amz-checksum-crc32c",
		"x-amz-request-payer",
	}, ""},
	{"complete", func(ctx context.Context, s guard.Store, l guard.Limit) (guard.PutResult, error) {
		return s.CompleteUpload(ctx, upload, guard.CompleteRequest{
			Condition: guard.IfAbsent().Within(l), Parts: []guard.Part{{Number: 1, ETag: `"p"`}},
			Checksum: guard.Checksum{Algorithm: "CRC32C", Value: "4waSgw=="},
		})
	}, []string{"host", "content-length", "if-none-match", "x-amz-checksum-crc32c", "x-amz-checksum-type", "x-amz-request-payer"},
		`<CompleteMultipartUploadResult><Bucket>bucket</Bucket><Key>k</Key><ETag>"e2"</ETag></CompleteMultipartUploadResult>`},
}

func TestLimitOnTheWire(t *testing.T) {
	for _, sdk := range sdks {
		for _, secure := range []bool{false, true} {
			for _, w := range limitedWrites {
				t.Run(fmt.Sprintf("%s/tls=%t/%s", sdk.name, secure, w.name), func(t *testing.T) {
					r := &recorder{}
					r.Server = httptest.NewUnstartedServer(r.record(func(rw http.ResponseWriter, _ *http.Request) {
						rw.Header().Set("ETag", `"e2"`)
						rw.Header().Set("Date", "Wed, 02 Dec 2026 10:30:00 GMT")
						_, _ = rw.Write([]byte(w.answer))
					}))
					if r.Start(); secure {
						r.Close()
						r.Server = httptest.NewTLSServer(r.Config.Handler)
					}
					defer r.Close()
					s := sdk.open(client{
						url: r.URL, transport: r.Client().Transport, session: "SESSION", opts: &s3store.Options{RequestPayer: true},
					}, t)
					for range 2 {
						res, err := w.write(t.Context(), s, longAgo)
						if want := time.Date(2026, 12, 2, 10, 30, 0, 0, time.UTC); err != nil || res.ETag != `"e2"` || res.Date != want {
							t.Fatalf("%+v %v", res, err)
						}
					}
					reqs := r.requests()
					if len(reqs) != 2 {
						t.Fatalf("%d requests for two writes", len(reqs))
					}
					// The signature depends on neither the clock nor the attempt, so it
					// is the same again.
					if a, b := reqs[0].URL.RawQuery, reqs[1].URL.RawQuery; a != b {
						t.Errorf("sent again, the query is another:\n%s\n%s", a, b)
					}
					req, q := reqs[0], reqs[0].URL.Query()
					for k, want := range map[string]string{
						"X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Date": "20130524T100000Z", "X-Amz-Expires": "35",
						"X-Amz-Credential": "AKIATEST/20130524/us-east-1/s3/aws4_request", "X-Amz-Security-Token": "SESSION",
					} {
						if got := q.Get(k); got != want {
							t.Errorf("%s %q, want %q", k, got, want)
						}
					}
					for k := range q {
						switch k {
						case "X-Amz-Algorithm", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Credential", "X-Amz-Security-Token",
							"X-Amz-SignedHeaders", "X-Amz-Signature", "X-Amz-Content-Sha256", "x-id", "uploadId":
						default:
							t.Errorf("%s is in the query", k)
						}
					}
					for _, h := range []string{"Authorization", "X-Amz-Date", "X-Amz-Security-Token"} {
						if v := req.Header.Get(h); v != "" {
							t.Errorf("header %s is still there", h)
						}
					}
					signed := strings.Split(q.Get("X-Amz-SignedHeaders"), ";")
					for _, h := range w.signed {
						if !slices.Contains(signed, h) {
							t.Errorf("%s is not signed: %v", h, signed)
						}
						if h != "host" && h != "content-length" && req.Header.Get(h) == "" {
							t.Errorf("%s is no header of the request", h)
						}
					}
					for h := range req.Header {
						h = strings.ToLower(h)
						if strings.HasPrefix(h, "x-amz-") && !slices.Contains(signed, h) {
							t.Errorf("%s is not signed, which S3 refuses", h)
						}
					}
					for _, h := range signed {
						if strings.HasPrefix(h, "amz-sdk-") || h == "user-agent" || h == "accept-encoding" {
							t.Errorf("%s is signed, which proxies change", h)
						}
					}
					if enc := req.Header.Get("Content-Encoding"); strings.Contains(enc, "aws-chunked") {
						t.Errorf("content encoding %q", enc)
					}
					sum := req.Header.Get("X-Amz-Content-Sha256")
					if body := sha256.Sum256([]byte(r.bodies[0])); secure && sum != "" ||
						!secure && sum != hex.EncodeToString(body[:]) {
						t.Errorf("the hash of the body is %q", sum)
					}
					if inQuery := q.Get("X-Amz-Content-Sha256"); inQuery != sum {
						t.Errorf("the hash is %q in the query, and %q in the header", inQuery, sum)
					}
					if want := signature(req, cmp.Or(sum, "UNSIGNED-PAYLOAD"), secret); q.Get("X-Amz-Signature") != want {
						t.Errorf("signature %s, want %s", q.Get("X-Amz-Signature"), want)
					}
				})
			}
		}
	}
}

// signature computes the query signature that a store expects, from the specification
// rather than with the SDK.
func signature(r *http.Request, payload, secret string) string {
	q := r.URL.Query()
	var params []string
	escape := func(s string) string {
		var b strings.Builder
		for _, c := range []byte(s) {
			if strings.IndexByte("-._~", c) >= 0 || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' {
				b.WriteByte(c)
			} else {
				fmt.Fprintf(&b, "%%%02X", c)
			}
		}
		return b.String()
	}
	for k, vs := range q {
		if k != "X-Amz-Signature" {
			for _, v := range vs {
				params = append(params, escape(k)+"="+escape(v))
			}
		}
	}
	slices.Sort(params)
	signed := strings.Split(q.Get("X-Amz-SignedHeaders"), ";")
	var headers strings.Builder
	for _, h := range signed {
		v := strings.Join(r.Header.Values(h), ",")
		switch h {
		case "host":
			v = r.Host
		case "content-length":
			v = fmt.Sprint(r.ContentLength)
		}
		headers.WriteString(h + ":" + strings.Join(strings.Fields(v), " ") + "\n")
	}
	var path []string
	for _, s := range strings.Split(r.URL.Path, "/") {
		path = append(path, escape(s))
	}
	canonical := strings.Join([]string{
		r.Method, strings.Join(path, "/"), strings.Join(params, "&"), headers.String(), strings.Join(signed, ";"), payload,
	}, "\n")
	scope := strings.Split(q.Get("X-Amz-Credential"), "/")[1:]
	sum := sha256.Sum256([]byte(canonical))
	text := strings.Join([]string{"AWS4-HMAC-SHA256", q.Get("X-Amz-Date"), strings.Join(scope, "/"), hex.EncodeToString(sum[:])}, "\n")
	mac := func(key []byte, text string) []byte {
		m := hmac.New(sha256.New, key)
		m.Write([]byte(text))
		return m.Sum(nil)
	}
	key := []byte("AWS4" + secret)
	for _, part := range scope {
		key = mac(key, part)
	}
	return hex.EncodeToString(mac(key, text))
}

// TestLimitAnswers covers a store's answers to requests with and without a limit.
func TestLimitAnswers(t *testing.T) {
	for _, c := range []struct {
		status        int
		code, message string
		want          error
	}{
		{403, "AccessDenied", "Request has expired", guard.ErrExpired},
		{403, "AccessDenied", "The pre-signed URL has expired", guard.ErrExpired},
		{403, "AccessDenied", "Request is not valid yet", guard.ErrNotYetValid},
		{400, "AuthorizationQueryParametersError", "Request is not yet valid", guard.ErrNotYetValid},
		{403, "RequestNotValidYet", "x", guard.ErrNotYetValid},
		{403, "RequestExpired", "x", guard.ErrExpired},
		{403, "RequestTimeTooSkewed", "x", guard.ErrExpired},
		{403, "AccessDenied", "Access Denied", guard.ErrDenied},
		{403, "SignatureDoesNotMatch", "x", guard.ErrDenied},
		{400, "ExpiredToken", "The provided token has expired.", guard.ErrNotSent},
		{400, "AuthorizationQueryParametersError", "X-Amz-Expires should be a number", guard.ErrRejected},
		{412, "PreconditionFailed", "x", guard.ErrPreconditionFailed},
		{503, "SlowDown", "Request has expired", nil},
	} {
		for _, sdk := range sdks {
			for _, w := range limitedWrites {
				t.Run(fmt.Sprintf("%s/%s/%d-%s-%s", sdk.name, w.name, c.status, c.code, c.message), func(t *testing.T) {
					t.Parallel()
					r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
						w.WriteHeader(c.status)
						fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
					})
					s := sdk.open(client{url: r.URL}, t)
					_, err := w.write(t.Context(), s, longAgo)
					only(t, "limited", err, c.want)
					switch c.code {
					case "SignatureDoesNotMatch":
						contains(t, err, "the request was changed in transit")
					default:
						if c.want == guard.ErrDenied {
							contains(t, err, "REST-QUERY-STRING", "s3:signatureAge")
						}
					}
					if _, err = w.write(t.Context(), s, guard.Limit{}); errors.Is(err, guard.ErrExpired) || errors.Is(err, guard.ErrNotYetValid) {
						t.Errorf("without a limit: %v", err)
					}
				})
			}
		}
	}
}

// TestLimitRefused: a request that can't be limited is refused, and nothing is written.
func TestLimitRefused(t *testing.T) {
	writes := 0
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if req.Method != http.MethodHead {
			writes++
		}
		w.Header().Set("ETag", `"e"`)
		w.Header().Set("Last-Modified", "Wed, 02 Dec 2026 10:00:00 GMT")
	})
	for name, c := range map[string]struct {
		open func() guard.Store
		says string
	}{
		"aws anonymous": {func() guard.Store { return client{url: r.URL, anonymous: true}.aws(t) }, "not signed"},
		"aws directory": {func() guard.Store { return client{url: r.URL, bucket: "b--use1-az4--x-s3"}.aws(t) }, "directory buckets"},
		"aws several": {func() guard.Store {
			return client{url: r.URL, bucket: "arn:aws:s3::123456789012:accesspoint/m.mrap"}.aws(t)
		}, "multi-region"},
		"aws dropped":        {func() guard.Store { return s3store.New(deaf{r.URL}.client(), "bucket", nil) }, "options of a call"},
		"minio-go anonymous": {func() guard.Store { return client{url: r.URL, anonymous: true}.minio(t) }, "not signed"},
		"minio-go version 2": {func() guard.Store { return client{url: r.URL, v2: true}.minio(t) }, "Version 4"},
		"minio-go directory": {func() guard.Store { return client{url: r.URL, bucket: "b--use1-az4--x-s3"}.minio(t) }, "directory buckets"},
		"minio-go bare":      {func() guard.Store { return client{url: r.URL, bare: true}.minio(t) }, "s3store.LimitTransport"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, w := range limitedWrites {
				writes = 0
				_, err := w.write(t.Context(), c.open(), longAgo)
				only(t, w.name, err, guard.ErrUnsupported)
				contains(t, err, "refused before it was sent", c.says)
				if writes > 0 {
					t.Errorf("%s: it was sent", w.name)
				}
			}
		})
	}
}

// deaf wraps the SDK's client and drops the options of a call.
type deaf struct{ url string }

func (d deaf) client() s3store.S3API {
	return deafClient{s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &d.url, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("AKIATEST", secret, ""),
	})}
}

type deafClient struct{ *s3.Client }

func (d deafClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, _ ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return d.Client.HeadObject(ctx, in)
}

func (d deafClient) PutObject(ctx context.Context, in *s3.PutObjectInput, _ ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	return d.Client.PutObject(ctx, in)
}

func (d deafClient) CompleteMultipartUpload(
	ctx context.Context, in *s3.CompleteMultipartUploadInput, _ ...func(*s3.Options),
) (*s3.CompleteMultipartUploadOutput, error) {
	return d.Client.CompleteMultipartUpload(ctx, in)
}

// TestLimitInvalid: a limit that no signature can express is not sent.
func TestLimitInvalid(t *testing.T) {
	r := serve(t, func(http.ResponseWriter, *http.Request) {})
	for _, sdk := range sdks {
		for _, w := range limitedWrites {
			_, err := w.write(t.Context(), sdk.open(client{url: r.URL}, t), guard.Limit{From: longAgo.From, For: time.Millisecond})
			only(t, sdk.name+" "+w.name, err, guard.ErrRejected)
		}
	}
	if n := len(r.requests()); n != 0 {
		t.Errorf("%d requests", n)
	}
}

// TestLimitQueryIsSecret: messages from net/http and the SDKs never contain the query,
// whatever the request's outcome and the SDK's log settings.
func TestLimitQueryIsSecret(t *testing.T) {
	cut := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err == nil {
			_ = c.Close()
		}
	})
	denied := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	// Nothing can listen on port 0, while another test may be given the port of a closed server.
	urls := map[string]string{"cut": cut.URL, "denied": denied.URL, "gone": "http://127.0.0.1:0"}
	var mu sync.Mutex
	var logged bytes.Buffer
	open := map[string]func(url string) guard.Store{
		"aws": func(url string) guard.Store {
			return s3store.New(s3.New(s3.Options{
				Region: "us-east-1", BaseEndpoint: &url, UsePathStyle: true,
				Credentials:   credentials.NewStaticCredentialsProvider("AKIATEST", secret, "SESSION"),
				ClientLogMode: aws.LogRequest | aws.LogResponse | aws.LogRetries | aws.LogDeprecatedUsage,
				Logger: logging.LoggerFunc(func(_ logging.Classification, format string, v ...any) {
					mu.Lock()
					defer mu.Unlock()
					fmt.Fprintf(&logged, format+"\n", v...)
				}),
			}), "bucket", nil)
		},
		"minio-go": func(url string) guard.Store { return client{url: url, session: "SESSION"}.minio(t) },
	}
	t.Cleanup(func() { // after the parallel tests below
		mu.Lock()
		defer mu.Unlock()
		if logged.Len() == 0 {
			t.Error("the SDK logged nothing")
		}
		for _, word := range []string{"X-Amz-Signature", "X-Amz-Credential", "X-Amz-Expires"} {
			if strings.Contains(logged.String(), word) {
				t.Errorf("%q is in the log", word)
			}
		}
	})
	for name, open := range open {
		for what, want := range map[string]error{"cut": nil, "hanging": nil, "denied": guard.ErrDenied, "gone": guard.ErrNotSent} {
			for _, w := range limitedWrites {
				t.Run(name+"/"+what+"/"+w.name, func(t *testing.T) {
					t.Parallel()
					ctx := t.Context()
					url := urls[what]
					if what == "hanging" {
						var hanging *recorder
						hanging, ctx = neverAnswering(t)
						url = hanging.URL
					}
					_, err := w.write(ctx, open(url), longAgo)
					only(t, w.name, err, want)
					if errors.Is(err, context.DeadlineExceeded) != (what == "hanging") {
						t.Errorf("it failed in another way: %v", err)
					}
					for e := err; e != nil; e = errors.Unwrap(e) {
						for _, word := range []string{"X-Amz-", "SESSION", "AKIATEST", secret} {
							if strings.Contains(e.Error(), word) {
								t.Errorf("%q is in the error: %v", word, e)
							}
						}
					}
				})
			}
		}
	}
}
