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
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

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
		{403, "AccessDenied", "Request has expired", engine.ErrExpired},
		{403, "AccessDenied", "The pre-signed URL has expired", engine.ErrExpired},
		{403, "AccessDenied", "Request is not valid yet", engine.ErrNotYetValid},
		{400, "AuthorizationQueryParametersError", "Request is not yet valid", engine.ErrNotYetValid},
		{403, "RequestNotValidYet", "x", engine.ErrNotYetValid},
		{403, "RequestExpired", "x", engine.ErrExpired},
		{403, "RequestTimeTooSkewed", "x", engine.ErrExpired},
		{403, "AccessDenied", "Access Denied", engine.ErrDenied},
		{403, "SignatureDoesNotMatch", "x", engine.ErrDenied},
		{400, "ExpiredToken", "The provided token has expired.", engine.ErrNotSent},
		{400, "AuthorizationQueryParametersError", "X-Amz-Expires should be a number", engine.ErrRejected},
		{412, "PreconditionFailed", "x", engine.ErrPreconditionFailed},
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
						if c.want == engine.ErrDenied {
							contains(t, err, "REST-QUERY-STRING", "s3:signatureAge")
						}
					}
					if _, err = w.write(t.Context(), s, engine.Limit{}); errors.Is(err, engine.ErrExpired) || errors.Is(err, engine.ErrNotYetValid) {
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
		open func() engine.Store
		says string
	}{
		"aws anonymous": {func() engine.Store { return client{url: r.URL, anonymous: true}.aws(t) }, "not signed"},
		"aws several": {func() engine.Store {
			return client{url: r.URL, bucket: "arn:aws:s3::123456789012:accesspoint/m.mrap"}.aws(t)
		}, "multi-region"},
		"minio-go anonymous": {func() engine.Store { return client{url: r.URL, anonymous: true}.minio(t) }, "not signed"},
		"minio-go version 2": {func() engine.Store { return client{url: r.URL, v2: true}.minio(t) }, "Version 4"},
		"minio-go bare":      {func() engine.Store { return client{url: r.URL, bare: true}.minio(t) }, "s3store.LimitTransport"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, w := range limitedWrites {
				writes = 0
				_, err := w.write(t.Context(), c.open(), longAgo)
				only(t, w.name, err, engine.ErrUnsupported)
				contains(t, err, "refused before it was sent", c.says)
				if writes > 0 {
					t.Errorf("%s: it was sent", w.name)
				}
			}
		})
	}
}

// TestLimitInvalid: a limit that no signature can express is not sent.
func TestLimitInvalid(t *testing.T) {
	r := serve(t, func(http.ResponseWriter, *http.Request) {})
	for _, sdk := range sdks {
		for _, w := range limitedWrites {
			_, err := w.write(t.Context(), sdk.open(client{url: r.URL}, t), engine.Limit{From: longAgo.From, For: time.Millisecond})
			only(t, sdk.name+" "+w.name, err, engine.ErrRejected)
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
	open := map[string]func(url string) engine.Store{
		"aws": func(url string) engine.Store {
			return s3store.NewAWSAdapter(s3.New(s3.Options{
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
		"minio-go": func(url string) engine.Store { return client{url: url, session: "SESSION"}.minio(t) },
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
		for what, want := range map[string]error{"cut": nil, "hanging": nil, "denied": engine.ErrDenied, "gone": engine.ErrNotSent} {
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

// tamper changes requests in transit, after they are signed.
type tamper func(*http.Request)

func (t tamper) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if t != nil {
		t(r)
	}
	return http.DefaultTransport.RoundTrip(r)
}

// limitedStores returns each SDK's store for a bucket on s, with its requests tampered with.
func limitedStores(t *testing.T, s *servers.Server, bucket string, change tamper) map[string]engine.Store {
	t.Helper()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	m, err := minio.New(u.Host, &minio.Options{
		Creds: miniocreds.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: s.Region, MaxRetries: 1,
		Transport: s3store.LimitTransport(change),
	})
	if err != nil {
		t.Fatal(err)
	}
	a := s3.New(s3.Options{
		Region: s.Region, BaseEndpoint: &s.URL, UsePathStyle: true, HTTPClient: &http.Client{Transport: change},
		Credentials:                credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
	})
	return map[string]engine.Store{"aws": s3store.NewAWSAdapter(a, bucket, nil), "minio-go": s3store.NewMinIOAdapter(m, bucket, nil)}
}

func head(t *testing.T, s engine.Store, key string) engine.Object {
	t.Helper()
	obj, err := s.Head(t.Context(), key, engine.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if d := time.Since(obj.Date); d < -time.Minute || d > time.Minute {
		t.Fatalf("the store's date is %v", obj.Date)
	}
	return obj
}

// from returns a limit of length lasts. Its start is the time of the observation minus before.
func from(obj engine.Object, before, lasts time.Duration) engine.Limit {
	return engine.Limit{From: obj.Date.Add(-before), For: lasts}
}

// The store refuses any change made after signing: the condition, the metadata, the date
// and the expiry are signed.
func TestLimitTampered(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	bucket := newBucket(t, serverstest.S3Client(m), false)
	query := func(name, value string) tamper {
		return func(r *http.Request) {
			if q := r.URL.Query(); q.Has("X-Amz-Expires") {
				q.Set(name, value)
				r.URL.RawQuery = q.Encode()
			}
		}
	}
	header := func(name, value string) tamper {
		return func(r *http.Request) {
			if r.URL.Query().Has("X-Amz-Expires") {
				r.Header.Set(name, value)
			}
		}
	}
	plain := limitedStores(t, m, bucket, nil)
	for what, change := range map[string]tamper{
		"date":      query("X-Amz-Date", time.Now().UTC().Format("20060102T150405Z")),
		"expiry":    query("X-Amz-Expires", "600"),
		"metadata":  header("X-Amz-Meta-Fence-Token", "r1:other"),
		"condition": header("If-Match", `"11111111111111111111111111111111"`),
	} {
		for name, s := range limitedStores(t, m, bucket, change) {
			t.Run(what+"/"+name, func(t *testing.T) {
				key := what + "/" + name
				req := engine.PutRequest{Body: engine.Bytes([]byte("a")), Headers: engine.Headers{Metadata: map[string]string{"fence-token": "r1:this"}}}
				req.Condition = engine.IfAbsent()
				if _, err := plain[name].Put(t.Context(), key, req); err != nil {
					t.Fatal(err)
				}
				obj := head(t, plain[name], key)
				req.Condition = engine.IfMatch(obj.ETag).Within(from(obj, 5*time.Second, 35*time.Second))
				_, err := s.Put(t.Context(), key, req)
				if !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
					t.Errorf("%v", err)
				}
				if _, err := plain[name].Put(t.Context(), key, req); err != nil {
					t.Errorf("unchanged: %v", err)
				}
			})
		}
	}
}

// TestLimitByPolicy: a policy that denies only query signatures gets its own message. A
// policy that denies all writes does not.
func TestLimitByPolicy(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	bucket := newBucket(t, serverstest.S3Client(m), false)
	const all = `{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::*"}`
	for what, c := range map[string]struct {
		deny string
		own  bool
	}{
		"authType":  {`{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::*","Condition":{"StringEquals":{"s3:authType":"REST-QUERY-STRING"}}}`, true},
		"no writes": {`{"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:::*"}`, false},
	} {
		sts, err := miniocreds.NewSTSAssumeRole(m.URL, miniocreds.STSAssumeRoleOptions{
			AccessKey: m.AccessKey, SecretKey: m.SecretKey, Policy: `{"Version":"2012-10-17","Statement":[` + all + "," + c.deny + `]}`, DurationSeconds: 3600,
		})
		if err != nil {
			t.Fatal(err)
		}
		v, err := sts.GetWithContext(&miniocreds.CredContext{Client: http.DefaultClient})
		if err != nil {
			t.Fatal(err)
		}
		for name, s := range sessionStores(t, m, v, bucket) {
			t.Run(what+"/"+name, func(t *testing.T) {
				key := what + "/" + name
				plain := limitedStores(t, m, bucket, nil)[name]
				req := engine.PutRequest{Body: engine.Bytes([]byte("a")), Condition: engine.IfAbsent()}
				if _, err := plain.Put(t.Context(), key, req); err != nil {
					t.Fatal(err)
				}
				obj := head(t, plain, key)
				req.Condition = engine.IfMatch(obj.ETag).Within(from(obj, 5*time.Second, 35*time.Second))
				_, err := s.Put(t.Context(), key, req)
				if !errors.Is(err, engine.ErrDenied) || strings.Contains(err.Error(), "a policy refuses signatures in the query, which") != c.own {
					t.Errorf("limited: %v", err)
				}
			})
		}
	}
}

// sessionStores are stores with a session's credentials.
func sessionStores(t *testing.T, s *servers.Server, v miniocreds.Value, bucket string) map[string]engine.Store {
	t.Helper()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	m, err := minio.New(u.Host, &minio.Options{
		Creds: miniocreds.NewStaticV4(v.AccessKeyID, v.SecretAccessKey, v.SessionToken), Region: s.Region, MaxRetries: 1, Transport: s3store.LimitTransport(nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	a := s3.New(s3.Options{
		Region: s.Region, BaseEndpoint: &s.URL, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider(v.AccessKeyID, v.SecretAccessKey, v.SessionToken),
	})
	return map[string]engine.Store{"aws": s3store.NewAWSAdapter(a, bucket, nil), "minio-go": s3store.NewMinIOAdapter(m, bucket, nil)}
}
