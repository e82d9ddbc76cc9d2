package s3store_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		want   error
	}{
		{412, "PreconditionFailed", engine.ErrPreconditionFailed},
		{304, "", engine.ErrPreconditionFailed},
		{409, "ConditionalRequestConflict", engine.ErrConflict},
		{409, "OperationAborted", engine.ErrConflict},
		{404, "NoSuchBucket", engine.ErrNoBucket},
		{404, "NoSuchKey", engine.ErrNotFound},
		{404, "", engine.ErrNotFound},
		{401, "", engine.ErrDenied},
		{403, "AccessDenied", engine.ErrDenied},
		{403, "SignatureDoesNotMatch", engine.ErrDenied},
		{403, "", engine.ErrDenied},
		{400, "ExpiredToken", engine.ErrNotSent},
		{403, "ExpiredToken", engine.ErrNotSent},
		{400, "InvalidToken", engine.ErrDenied},
		{403, "RequestTimeTooSkewed", engine.ErrNotSent},
		{501, "NotImplemented", engine.ErrUnsupported},
		{405, "MethodNotAllowed", engine.ErrUnsupported},
		{400, "InvalidArgument", engine.ErrRejected},
		{400, "BadDigest", engine.ErrRejected},
		{400, "MetadataTooLarge", engine.ErrRejected},
		{411, "MissingContentLength", engine.ErrRejected},
		{416, "InvalidRange", engine.ErrRejected},
		{400, "RequestTimeout", nil},
		{408, "", nil},
		{429, "TooManyRequests", engine.ErrNotSent},
		{400, "KMS.ThrottlingException", engine.ErrNotSent},
		{503, "SlowDown", nil},
		{400, "SlowDown", engine.ErrNotSent},
		{500, "InternalError", nil},
		{500, "", nil},
		{502, "", nil},
		{503, "ServiceUnavailable", nil},
		{504, "", nil},
		{301, "PermanentRedirect", engine.ErrRejected},
		{307, "TemporaryRedirect", nil},
		{200, "", nil}, // no ETag
	} {
		for _, sdk := range sdks {
			t.Run(fmt.Sprintf("%s/%d-%s", sdk.name, c.status, c.code), func(t *testing.T) {
				t.Parallel()
				r := serve(t, func(w http.ResponseWriter, req *http.Request) {
					if c.code != "" {
						// What MinIO does for HEAD, which has no body.
						w.Header().Set("x-minio-error-code", c.code)
					}
					w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
					w.WriteHeader(c.status)
					if c.code != "" && c.status != http.StatusNotModified {
						fmt.Fprintf(w, "<Error><Code>%s</Code><Message>words</Message></Error>", c.code)
					}
				})
				// Writes make one attempt whatever the client's setting; minio-go's reads
				// follow the setting.
				writer := sdk.open(client{url: r.URL, retries: 5}, t)
				reader := writer
				if sdk.name == "minio-go" {
					reader = sdk.open(client{url: r.URL}, t)
				}
				only(t, "put", create(t.Context(), writer), c.want)
				r.one(t)
				_, err := reader.Head(t.Context(), "k", engine.HeadOptions{})
				only(t, "head", err, c.want)
				_, _, err = reader.Get(t.Context(), "k", engine.ReadOptions{})
				only(t, "get", err, c.want)
				want := 3
				if c.code == "" && (c.status == 401 || c.status == 403) {
					want++ // to find out why HEAD was refused
				}
				if n := len(r.requests()); n != want {
					t.Errorf("%d requests for a put, a head and a get, want %d", n, want)
				}
				if c.code == "" {
					return
				}
				for v, err := range engine.Versions(t.Context(), reader, "k") {
					only(t, fmt.Sprint("versions: ", v), err, c.want)
				}
				var api smithy.APIError
				var resp minio.ErrorResponse
				if !errors.As(err, &api) && !errors.As(err, &resp) {
					t.Errorf("the SDK's error is out of reach of errors.As: %v", err)
				}
			})
		}
	}
}

func TestMessages(t *testing.T) {
	status := 403
	r := serve(t, func(w http.ResponseWriter, req *http.Request) { w.WriteHeader(status) })
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			s := sdk.open(client{url: r.URL}, t)
			status = 403
			_, err := s.Head(t.Context(), "a/b", engine.HeadOptions{})
			contains(t, err, "head s3://bucket/a/b", "access denied", "s3:GetObject", "s3:ListBucket")
			contains(t, create(t.Context(), s), "s3:PutObject")
			status = 501
			contains(t, create(t.Context(), s), "put s3://bucket/k", "not supported by the store", "If-None-Match")
			_, err = s.Put(t.Context(), "k", engine.PutRequest{
				Condition: engine.IfMatch(`"e"`), SSE: "aws:kms", Tags: map[string]string{"a": "b"},
				Headers: engine.Headers{StorageClass: "STANDARD_IA"},
			})
			contains(t, err, "If-Match", "encryption aws:kms", "storage class STANDARD_IA", "tags")
		})
	}
}

func TestPutOnTheWire(t *testing.T) {
	meta := map[string]string{
		engine.RecordKey: "r1:0123456789abcdef:s:1", "content-type": "not a header", "x-amz-meta-a": "nested",
	}
	for _, sdk := range sdks {
		for _, secure := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/tls=%t", sdk.name, secure), func(t *testing.T) {
				r := &recorder{}
				r.Server = httptest.NewUnstartedServer(r.record(func(w http.ResponseWriter, req *http.Request) {
					w.Header().Set("ETag", `"e2"`)
					w.Header().Set("x-amz-version-id", "v2")
					w.Header().Set("x-amz-server-side-encryption", "aws:kms")
				}))
				if r.Start(); secure {
					r.Close()
					r.Server = httptest.NewTLSServer(r.Config.Handler)
				}
				defer r.Close()
				c := client{url: r.URL, transport: r.Client().Transport, opts: &s3store.Options{RequestPayer: true}}
				s := sdk.open(c, t)
				res, err := s.Put(t.Context(), "a b+c/é", engine.PutRequest{
					Condition: engine.IfMatch(`"e1"`), Body: engine.Bytes([]byte("body")),
					Headers: engine.Headers{
						ContentType: "text/plain", ContentEncoding: "gzip", ContentDisposition: "inline",
						ContentLanguage: "en", CacheControl: "no-store", Expires: "Wed, 02 Dec 2026 10:00:00 GMT",
						WebsiteRedirect: "/there", StorageClass: "STANDARD_IA", Metadata: meta,
					},
					SSE: "aws:kms", SSEKMSKeyID: "key-1", Tags: map[string]string{"k 1": "v&1", "l": ""},
				})
				if err != nil {
					t.Fatal(err)
				}
				if res.ETag != `"e2"` || res.VersionID != "v2" || sdk.name == "aws" && res.SSE != "aws:kms" {
					t.Errorf("result %+v", res)
				}
				req := r.one(t)
				if req.Method != http.MethodPut || req.URL.EscapedPath() != "/bucket/a%20b%2Bc/%C3%A9" {
					t.Errorf("%s %s", req.Method, req.URL.EscapedPath())
				}
				want := map[string]string{
					"If-Match": `"e1"`, "If-None-Match": "", "Content-Type": "text/plain",
					"Content-Disposition": "inline", "Content-Language": "en", "Cache-Control": "no-store",
					"Expires": "Wed, 02 Dec 2026 10:00:00 GMT", "X-Amz-Website-Redirect-Location": "/there",
					"X-Amz-Storage-Class": "STANDARD_IA", "X-Amz-Server-Side-Encryption": "aws:kms",
					"X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": "key-1",
					"X-Amz-Tagging": "k%201=v%261&l=", "X-Amz-Request-Payer": "requester",
					"X-Amz-Meta-Fence-Token": meta[engine.RecordKey], "X-Amz-Meta-Content-Type": "not a header",
					"X-Amz-Meta-X-Amz-Meta-A": "nested",
				}
				for k, v := range want {
					if got := strings.Join(req.Header.Values(k), "|"); got != v {
						t.Errorf("%s: %q, want %q", k, got, v)
					}
				}
				if enc := req.Header.Get("Content-Encoding"); strings.Trim(strings.ReplaceAll(enc, "aws-chunked", ""), ",") != "gzip" {
					t.Errorf("Content-Encoding %q", enc)
				}
				if !strings.Contains(r.bodies[0], "body") {
					t.Errorf("body %q", r.bodies[0])
				}
				if !slices.ContainsFunc(slices.Collect(maps.Keys(req.Header)), func(k string) bool {
					return strings.HasPrefix(k, "X-Amz-Checksum-Crc32") || k == "X-Amz-Trailer"
				}) {
					t.Errorf("no checksum: %v", slices.Sorted(maps.Keys(req.Header)))
				}
			})
		}
		t.Run(sdk.name+"/create", func(t *testing.T) {
			r := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("ETag", `"e"`) })
			s := sdk.open(client{url: r.URL}, t)
			_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent()})
			if err != nil {
				t.Fatal(err)
			}
			h := r.one(t).Header
			if h.Get("If-None-Match") != "*" || h.Get("If-Match") != "" {
				t.Errorf("If-None-Match %q, If-Match %q", h.Get("If-None-Match"), h.Get("If-Match"))
			}
			for _, k := range []string{"Expires", "X-Amz-Website-Redirect-Location", "X-Amz-Request-Payer", "X-Amz-Tagging", "X-Amz-Server-Side-Encryption", "X-Amz-Storage-Class"} {
				if h.Get(k) != "" {
					t.Errorf("%s: %q, nobody asked", k, h.Get(k))
				}
			}
		})
	}
}

func TestRefusedLocally(t *testing.T) {
	r := serve(t, func(http.ResponseWriter, *http.Request) {})
	ok := engine.PutRequest{Condition: engine.IfAbsent()}
	for name, change := range map[string]func(*engine.PutRequest){
		"no condition":     func(r *engine.PutRequest) { r.Condition = engine.Condition{} },
		"any object":       func(r *engine.PutRequest) { r.Condition = engine.IfMatch("*") },
		"header injection": func(r *engine.PutRequest) { r.Headers.ContentType = "a\r\nx-amz-acl: public-read" },
		"expires":          func(r *engine.PutRequest) { r.Headers.Expires = "soon\n" },
		"website redirect": func(r *engine.PutRequest) { r.Headers.WebsiteRedirect = "/\x7f" },
		"metadata value":   func(r *engine.PutRequest) { r.Headers.Metadata = map[string]string{"a": "\x01"} },
		"metadata key":     func(r *engine.PutRequest) { r.Headers.Metadata = map[string]string{"A": "e"} },
		"KMS context":      func(r *engine.PutRequest) { r.SSEKMSContext = "e30=\r\nx-amz-acl: public-read" },
		"key without sse":  func(r *engine.PutRequest) { r.SSEKMSKeyID = "key" },
	} {
		for _, sdk := range sdks {
			t.Run(sdk.name+"/"+name, func(t *testing.T) {
				req := ok
				change(&req)
				_, err := sdk.open(client{url: r.URL}, t).Put(t.Context(), "k", req)
				only(t, "put", err, engine.ErrRejected)
				contains(t, err, "put s3://bucket/k: refused before it was sent: ")
			})
		}
	}
	for _, sdk := range sdks {
		s := sdk.open(client{url: r.URL}, t)
		for _, key := range []string{"", "a\xff", strings.Repeat("k", 1025)} {
			_, err := s.Put(t.Context(), key, ok)
			only(t, "put", err, engine.ErrRejected)
			_, err = s.Head(t.Context(), key, engine.HeadOptions{})
			only(t, "head", err, engine.ErrRejected)
			_, _, err = s.Get(t.Context(), key, engine.ReadOptions{})
			only(t, "get", err, engine.ErrRejected)
			_, err = s.Tags(t.Context(), key, "")
			only(t, "tags", err, engine.ErrRejected)
			_, err = s.CreateUpload(t.Context(), key, engine.UploadRequest{})
			only(t, "create", err, engine.ErrRejected)
			only(t, "abort", s.AbortUpload(t.Context(), engine.Upload{Key: key, ID: "id"}), engine.ErrRejected)
			if key == "" {
				continue // that is every key
			}
			for _, err := range engine.Versions(t.Context(), s, key) {
				only(t, "versions", err, engine.ErrRejected)
			}
		}
	}
	if n := len(r.requests()); n != 0 {
		t.Errorf("%d requests were sent", n)
	}
}

// refusing is an endpoint where nobody listens. A closed server's port could go to another test.
const refusing = "http://127.0.0.1:1"

func TestNotSent(t *testing.T) {
	fine := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("ETag", `"e"`) })
	stranger := httptest.NewTLSServer(fine.Config.Handler)
	defer stranger.Close()
	stranger.Config.ErrorLog = log.New(io.Discard, "", 0) // it would log the expected error
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	nowhere := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "s3fence.invalid", IsNotFound: true}}
	}}
	dead := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	for _, c := range []struct {
		name   string
		client client
		ctx    func(*testing.T) context.Context
		cause  error
	}{
		{name: "refused", client: client{url: refusing, retries: 5}},
		{name: "refused, silent transport", client: client{url: refusing, transport: silent{http.DefaultTransport}}},
		{name: "no such host", client: client{url: "http://s3fence.invalid:9000", transport: nowhere}},
		{name: "unknown certificate", client: client{url: stranger.URL, transport: &http.Transport{}}},
		{name: "no credentials", client: client{url: fine.URL, noCreds: true, retries: 5}, cause: errNoCreds},
		{name: "cancelled before", client: client{url: fine.URL}, cause: context.Canceled, ctx: func(*testing.T) context.Context { return cancelled }},
		{name: "timed out while connecting", client: client{url: fine.URL, transport: dead}, cause: context.DeadlineExceeded, ctx: whileConnecting},
	} {
		for _, sdk := range sdks {
			t.Run(sdk.name+"/"+c.name, func(t *testing.T) {
				s := sdk.open(c.client, t)
				ctx := t.Context()
				if c.ctx != nil {
					ctx = c.ctx(t)
				}
				err := create(ctx, s)
				if c.client.noCreds { // nothing was sent, and retrying won't help
					if !errors.Is(err, engine.ErrNotSent) || !errors.Is(err, engine.ErrDenied) {
						t.Errorf("put: %v", err)
					}
				} else {
					only(t, "put", err, engine.ErrNotSent)
				}
				if c.cause != nil && !errors.Is(err, c.cause) {
					t.Errorf("the cause %v is out of reach: %v", c.cause, err)
				}
			})
		}
	}
	if n := len(fine.requests()); n != 0 {
		t.Errorf("%d requests arrived", n)
	}
}

// silent is a transport that reports nothing to httptrace.
type silent struct{ http.RoundTripper }

func (s silent) RoundTrip(r *http.Request) (*http.Response, error) {
	return s.RoundTripper.RoundTrip(r.WithContext(context.WithoutCancel(context.Background())))
}

// broken answers nothing useful, after the request has left.
type broken struct{ err error }

func (b broken) RoundTrip(*http.Request) (*http.Response, error) { return nil, b.err }

func TestUnknown(t *testing.T) {
	cut := func(before string) *recorder {
		return serve(t, func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.WriteString(c, before)
			_ = c.Close()
		})
	}
	for _, c := range []struct {
		name   string
		client client
	}{
		{name: "no answer", client: client{url: cut("").URL, retries: 5}},
		{name: "half a status line", client: client{url: cut("HTTP/1.1 20").URL, retries: 5}},
		{name: "half an error body", client: client{url: cut("HTTP/1.1 500 x\r\nContent-Length: 100\r\n\r\n<Err").URL, retries: 5}},
		{name: "no ETag", client: client{url: cut("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").URL}},
		{name: "silent transport", client: client{url: "http://localhost", transport: broken{io.ErrUnexpectedEOF}}},
		{name: "silent transport, reset", client: client{url: "http://localhost", transport: broken{
			&net.OpError{Op: "read", Err: errors.New("connection reset by peer")},
		}}},
	} {
		for _, sdk := range sdks {
			t.Run(sdk.name+"/"+c.name, func(t *testing.T) {
				only(t, "put", create(t.Context(), sdk.open(c.client, t)), nil)
			})
		}
	}
	for _, sdk := range sdks {
		t.Run(sdk.name+"/no answer in time", func(t *testing.T) {
			hanging, ctx := neverAnswering(t)
			err := create(ctx, sdk.open(client{url: hanging.URL, retries: 5}, t))
			only(t, "put", err, nil)
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the cause is out of reach: %v", err)
			}
			hanging.one(t)
		})
	}
}

func TestHeadAndGetOnTheWire(t *testing.T) {
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			// Bytes that claim to be gzip but are not: decompressing would fail.
			r := serve(t, objectAnswer("123456789", map[string]string{
				"Content-Type": "text/plain", "Content-Encoding": "gzip", "Content-Disposition": "inline",
				"Content-Language": "en", "Cache-Control": "no-store", "x-amz-storage-class": "GLACIER_IR",
				"Expires": "Wed, 02 Dec 2026 11:00:00 GMT", "x-amz-website-redirect-location": "/there",
				"x-amz-server-side-encryption-aws-kms-key-id": "key-1",
				"x-amz-meta-fence-token":                      "r1", "x-amz-meta-empty": "", "x-amz-version-id": "v1",
				"x-amz-server-side-encryption": "aws:kms", "x-amz-checksum-crc32c": "4waSgw==", "x-amz-checksum-type": "FULL_OBJECT",
				"Date": "Wed, 02 Dec 2026 10:30:00 GMT", "x-amz-tagging-count": "2",
			}))
			want := engine.Object{
				ETag: `"e"`, Size: 9, VersionID: "v1", LastModified: time.Date(2026, 12, 2, 10, 0, 0, 0, time.UTC),
				Date: time.Date(2026, 12, 2, 10, 30, 0, 0, time.UTC), SSE: "aws:kms", SSEKMSKeyID: "key-1", TagCount: 2,
				Headers: engine.Headers{
					ContentType: "text/plain", ContentEncoding: "gzip", ContentDisposition: "inline", ContentLanguage: "en",
					CacheControl: "no-store", Expires: "Wed, 02 Dec 2026 11:00:00 GMT", WebsiteRedirect: "/there",
					StorageClass: "GLACIER_IR", Metadata: map[string]string{"fence-token": "r1", "empty": ""},
				},
			}
			s := sdk.open(client{url: r.URL, opts: &s3store.Options{RequestPayer: true}, transport: &http.Transport{}}, t)
			obj, err := s.Head(t.Context(), "k", engine.HeadOptions{})
			if err != nil || fmt.Sprint(obj) != fmt.Sprint(want) {
				t.Errorf("head: %v\n got %+v\nwant %+v", err, obj, want)
			}
			want.Checksum = engine.Checksum{Algorithm: "CRC32C", Value: "4waSgw=="}
			obj, body, err := s.Get(t.Context(), "k", engine.ReadOptions{})
			if err != nil || fmt.Sprint(obj) != fmt.Sprint(want) {
				t.Fatalf("get: %v\n got %+v\nwant %+v", err, obj, want)
			}
			if b, err := io.ReadAll(body); string(b) != "123456789" || err != nil {
				t.Errorf("body %q %v", b, err)
			}
			_ = body.Close()
			obj, err = s.Head(t.Context(), "k", engine.HeadOptions{Checksum: true, VersionID: "v1"})
			if err != nil || fmt.Sprint(obj) != fmt.Sprint(want) {
				t.Errorf("head with checksum: %v\n got %+v\nwant %+v", err, obj, want)
			}
			for i, w := range []struct{ method, mode, version string }{{"HEAD", "", ""}, {"GET", "ENABLED", ""}, {"HEAD", "ENABLED", "v1"}} {
				req := r.requests()[i]
				got := []string{req.Method, req.Header.Get("x-amz-checksum-mode"), req.URL.Query().Get("versionId"), req.Header.Get("x-amz-request-payer")}
				if !slices.Equal(got, []string{w.method, w.mode, w.version, "requester"}) {
					t.Errorf("request %d: %q", i, got)
				}
				if enc := req.Header.Get("Accept-Encoding"); w.method == "GET" && enc != "identity" {
					t.Errorf("Accept-Encoding %q", enc)
				}
			}
		})
	}
}

func TestGetVerifies(t *testing.T) {
	sums := map[string]string{ // of 123456789
		"crc32": "y/Q5Jg==", "crc32c": "4waSgw==", "crc64nvme": "rosUhgp5mIg=",
		"sha1": "98O8HYCOBHMq32eZZczDTKeuNEE=", "sha256": "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU=",
	}
	for _, sdk := range sdks {
		for alg, sum := range sums {
			for _, kind := range []string{"FULL_OBJECT", ""} {
				for body, good := range map[string]bool{"123456789": true, "123456780": false} {
					t.Run(fmt.Sprintf("%s/%s/%s/%s", sdk.name, alg, kind, body), func(t *testing.T) {
						h := map[string]string{"x-amz-checksum-" + alg: sum}
						if kind != "" {
							h["x-amz-checksum-type"] = kind
						}
						read(t, sdk.open(client{url: serve(t, objectAnswer(body, h)).URL}, t), good)
					})
				}
			}
		}
		t.Run(sdk.name+"/composite", func(t *testing.T) {
			for _, h := range []map[string]string{
				{"x-amz-checksum-crc32c": "AAAAAA==-2"},
				{"x-amz-checksum-crc32c": "AAAAAA==-2", "x-amz-checksum-type": "COMPOSITE"},
			} {
				s := sdk.open(client{url: serve(t, objectAnswer("123456789", h)).URL}, t)
				read(t, s, true)
				obj, err := s.Head(t.Context(), "k", engine.HeadOptions{Checksum: true})
				if err != nil || obj.Checksum != (engine.Checksum{}) {
					t.Errorf("head: %+v %v", obj.Checksum, err)
				}
			}
		})
		t.Run(sdk.name+"/short", func(t *testing.T) {
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				c, _, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nETag: \"e\"\r\nLast-Modified: Wed, 02 Dec 2026 10:00:00 GMT\r\nContent-Length: 9\r\n\r\n12345")
				_ = c.Close()
			})
			read(t, sdk.open(client{url: r.URL}, t), false)
		})
	}
}

func read(t *testing.T, s engine.Store, good bool) {
	t.Helper()
	_, body, err := s.Get(t.Context(), "k", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = body.Close() }()
	// One byte at a time, past the end: the error is sticky.
	b := make([]byte, 1)
	for err == nil {
		_, err = body.Read(b)
	}
	if _, again := body.Read(b); (again == io.EOF) != good || (err == io.EOF) != good {
		t.Errorf("read ends with %v, then %v; the body is good: %t", err, again, good)
	}
}

func TestDeleteMarker(t *testing.T) {
	status := 404
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("x-amz-delete-marker", "true")
		w.Header().Set("x-amz-version-id", "d1")
		w.WriteHeader(status)
	})
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			s := sdk.open(client{url: r.URL}, t)
			status = 404
			obj, err := s.Head(t.Context(), "k", engine.HeadOptions{})
			only(t, "head", err, engine.ErrNotFound)
			if !obj.DeleteMarker || obj.VersionID != "d1" {
				t.Errorf("head: %+v", obj)
			}
			obj, _, err = s.Get(t.Context(), "k", engine.ReadOptions{})
			only(t, "get", err, engine.ErrNotFound)
			if sdk.name == "aws" && !obj.DeleteMarker {
				t.Errorf("get: %+v", obj)
			}
			status = 405
			obj, err = s.Head(t.Context(), "k", engine.HeadOptions{VersionID: "d1"})
			only(t, "head by version", err, engine.ErrNotFound)
			if !obj.DeleteMarker {
				t.Errorf("head by version: %+v", obj)
			}
		})
	}
}

func TestVersionsPages(t *testing.T) {
	entry := func(kind, key, id, latest, at string) string {
		return fmt.Sprintf("<%s><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%s</IsLatest><LastModified>2026-12-02T10:00:%sZ</LastModified><ETag>&quot;%s&quot;</ETag></%s>",
			kind, key, id, latest, at, id, kind)
	}
	pages := map[string]string{
		"": "<IsTruncated>true</IsTruncated><NextKeyMarker>a%2Bb+c</NextKeyMarker><NextVersionIdMarker>4</NextVersionIdMarker>" +
			entry("DeleteMarker", "a%2Bb+c", "6", "true", "06.000") + entry("Version", "a%2Bb+c", "5", "false", "05.000") +
			entry("DeleteMarker", "a%2Bb+c", "4", "false", "04.000"),
		"4": "<IsTruncated>true</IsTruncated><NextKeyMarker>a%2Bb+c%2F</NextKeyMarker><NextVersionIdMarker>x</NextVersionIdMarker>" +
			entry("Version", "a%2Bb+c", "3", "false", "03.000") + entry("Version", "a%2Bb+c", "2", "false", "02.000") +
			entry("Version", "a%2Bb+c%2F", "x", "true", "01.000"),
	}
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		q := req.URL.Query()
		page, ok := pages[q.Get("version-id-marker")]
		if !ok || q.Get("prefix") != "a+b c" || q.Get("encoding-type") != "url" || ok && q.Get("version-id-marker") != "" && q.Get("key-marker") != "a+b c" {
			t.Errorf("query %v", q)
		}
		fmt.Fprintf(w, "<ListVersionsResult><Name>bucket</Name><EncodingType>url</EncodingType>%s</ListVersionsResult>", page)
	})
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			s := sdk.open(client{url: r.URL}, t)
			before := len(r.requests())
			var got []string
			for v, err := range engine.Versions(t.Context(), s, "a+b c") {
				if err != nil {
					t.Fatal(err)
				}
				if v.DeleteMarker != (v.ID == "6" || v.ID == "4") || v.Latest != (v.ID == "6") {
					t.Errorf("%+v", v)
				}
				if len(got) == 1 && len(r.requests()) != before+1 {
					t.Error("the second page was fetched before it was asked for")
				}
				got = append(got, v.ID)
			}
			if want := []string{"6", "5", "4", "3", "2"}; !slices.Equal(got, want) {
				t.Errorf("versions %v, want %v", got, want)
			}
			if n := len(r.requests()) - before; n != 2 {
				t.Errorf("%d requests, want two: the third page is past the key", n)
			}
		})
	}
}

func TestVersionsEndless(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<ListVersionsResult><Name>bucket</Name><IsTruncated>true</IsTruncated></ListVersionsResult>")
	})
	n := 0
	for _, err := range engine.Versions(t.Context(), (client{url: r.URL}).aws(t), "k") {
		if err == nil {
			t.Error("a version out of nowhere")
		}
		n++
	}
	if n != 1 {
		t.Errorf("yielded %d times, want one error", n)
	}
}

func TestSettings(t *testing.T) {
	type answer struct {
		status int
		body   string
	}
	failed := func(status int, code string) answer {
		return answer{status, "<Error><Code>" + code + "</Code></Error>"}
	}
	vers := func(status string) answer {
		return answer{200, "<VersioningConfiguration>" + status + "</VersioningConfiguration>"}
	}
	kms := answer{200, "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"}
	none := failed(404, "ServerSideEncryptionConfigurationNotFoundError")
	for _, c := range []struct {
		name       string
		versioning answer
		encryption answer
		want       engine.Settings
		err        error
		fails      bool
	}{
		{name: "never set", versioning: vers(""), encryption: none, want: engine.Settings{Versioning: engine.VersioningOff, Requests: 2}},
		{name: "enabled", versioning: vers("<Status>Enabled</Status>"), encryption: kms,
			want: engine.Settings{Versioning: engine.VersioningOn, DefaultSSE: "aws:kms", Requests: 2}},
		{name: "suspended", versioning: vers("<Status>Suspended</Status>"), encryption: none,
			want: engine.Settings{Versioning: engine.VersioningOn, Requests: 2}},
		{name: "denied", versioning: failed(403, "AccessDenied"), encryption: failed(403, "AccessDenied"), want: engine.Settings{Requests: 2}},
		{name: "unsupported", versioning: failed(501, "NotImplemented"), encryption: failed(405, "MethodNotAllowed"), want: engine.Settings{Requests: 2}},
		{name: "no bucket", versioning: failed(404, "NoSuchBucket"), want: engine.Settings{Requests: 1}, err: engine.ErrNoBucket, fails: true},
		{name: "out of order", versioning: failed(500, "InternalError"), want: engine.Settings{Requests: 1}, fails: true},
		{name: "out of order later", versioning: vers(""), encryption: failed(503, "SlowDown"),
			want: engine.Settings{Versioning: engine.VersioningOff, Requests: 2}, fails: true},
	} {
		for _, sdk := range sdks {
			t.Run(sdk.name+"/"+c.name, func(t *testing.T) {
				r := serve(t, func(w http.ResponseWriter, req *http.Request) {
					a := c.versioning
					if req.URL.Query().Has("encryption") {
						a = c.encryption
					}
					w.WriteHeader(a.status)
					_, _ = io.WriteString(w, a.body)
				})
				got, err := sdk.open(client{url: r.URL}, t).Settings(t.Context())
				if got != c.want || (err != nil) != c.fails || c.err != nil && !errors.Is(err, c.err) {
					t.Errorf("got %+v %v, want %+v %v", got, err, c.want, c.err)
				}
				if n := len(r.requests()); n != c.want.Requests {
					t.Errorf("%d requests, %d counted", n, c.want.Requests)
				}
			})
		}
	}
}

func TestURL(t *testing.T) {
	for _, sdk := range sdks {
		if u := sdk.open(client{url: "http://localhost"}, t).URL("a/b"); u != "s3://bucket/a/b" {
			t.Error(u)
		}
	}
}

// Writes get the headers of the options, unless they name their own.
func TestHeadersOfEveryWrite(t *testing.T) {
	opts := &s3store.Options{SSE: "aws:kms", SSEKMSKeyID: "ours", ACL: "bucket-owner-full-control"}
	for _, sdk := range sdks {
		for _, c := range []struct{ sse, acl, want string }{
			{"", "", "aws:kms ours bucket-owner-full-control"},
			{"AES256", "private", "AES256  private"},
		} {
			var got []string
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				const sse = "X-Amz-Server-Side-Encryption"
				got = append(got, req.Header.Get(sse)+" "+req.Header.Get(sse+"-Aws-Kms-Key-Id")+" "+req.Header.Get("X-Amz-Acl"))
				xmlError(w, req, 400, "InvalidArgument", "enough")
			})
			s, h := sdk.open(client{url: r.URL, opts: opts}, t), engine.Headers{ACL: c.acl}
			_, _ = s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), SSE: c.sse, Headers: h})
			_, _ = s.CreateUpload(t.Context(), "k", engine.UploadRequest{SSE: c.sse, Headers: h})
			if len(got) != 2 || got[0] != c.want || got[1] != c.want {
				t.Errorf("%s sent %q, want twice %q", sdk.name, got, c.want)
			}
		}
	}
}

// An encryption context also applies to the encryption that the options add.
func TestEncryptionContextOnTheWire(t *testing.T) {
	const sseContext = "eyJ0ZWFtIjoic2FsZXMifQ=="
	for _, sdk := range sdks {
		r := serve(t, func(w http.ResponseWriter, req *http.Request) { xmlError(w, req, 400, "InvalidArgument", "enough") })
		s := sdk.open(client{url: r.URL, opts: &s3store.Options{SSE: "aws:kms"}}, t)
		_, _ = s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), SSEKMSContext: sseContext})
		_, _ = s.CreateUpload(t.Context(), "k", engine.UploadRequest{SSEKMSContext: sseContext})
		var got []string
		for _, req := range r.requests() {
			got = append(got, req.Header.Get("X-Amz-Server-Side-Encryption")+" "+req.Header.Get("X-Amz-Server-Side-Encryption-Context"))
		}
		if want := "aws:kms " + sseContext; !slices.Equal(got, []string{want, want}) {
			t.Errorf("%s sent %q, want twice %q", sdk.name, got, want)
		}
	}
}

// A guard that went by the bucket's default, KMS, would take repeatable ETags for unique ones.
func TestSettingsReportTheEncryptionOfWrites(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		answer := "<VersioningConfiguration/>"
		if req.URL.Query().Has("encryption") {
			answer = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
		}
		_, _ = io.WriteString(w, answer)
	})
	for _, sdk := range sdks {
		for o, want := range map[s3store.Options]string{{}: "aws:kms", {SSE: "AES256"}: "AES256"} {
			if set, err := sdk.open(client{url: r.URL, opts: &o}, t).Settings(t.Context()); err != nil || set.DefaultSSE != want {
				t.Errorf("%s with %+v: %+v, %v", sdk.name, o, set, err)
			}
		}
	}
}

// An error has the store's words, and not the SDK's account of how it got them.
func TestShortErrors(t *testing.T) {
	for _, sdk := range sdks {
		for _, c := range []struct {
			status     int
			code, want string
		}{
			{404, "NoSuchBucket", "no such bucket: s3://bucket"},
			{400, "InvalidArgument", "put s3://bucket/k: rejected by the store: InvalidArgument: words (status 400, request id R1)"},
		} {
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				w.Header().Set("X-Amz-Request-Id", "R1")
				xmlError(w, req, c.status, c.code, "words")
			})
			if err := create(t.Context(), sdk.open(client{url: r.URL}, t)); err == nil || err.Error() != c.want {
				t.Errorf("%s: %v, want %s", sdk.name, err, c.want)
			}
		}
		if err := create(t.Context(), sdk.open(client{url: refusing}, t)); err == nil || strings.Contains(err.Error(), "StatusCode") {
			t.Errorf("%s: %v", sdk.name, err)
		}
	}
}

// onAWS returns a store whose client has no endpoint. Its requests go to h, and never to the network.
func onAWS(bucket string, h http.HandlerFunc) *s3store.AWSAdapter {
	return s3store.NewAWSAdapter(s3.New(s3.Options{
		Region: "us-west-2", Credentials: credentials.NewStaticCredentialsProvider("AKIATEST", secret, ""),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			h(w, r)
			return w.Result(), nil
		}),
	}), bucket, nil)
}

func TestCopyThroughAnAccessPoint(t *testing.T) {
	const point = "arn:aws:s3:us-west-2:123456789012:accesspoint"
	for _, bucket := range []string{point + "/mine", point + ":mine"} {
		var got string
		s := onAWS(bucket, func(w http.ResponseWriter, r *http.Request) {
			got = r.Header.Get("X-Amz-Copy-Source")
			_, _ = io.WriteString(w, `<CopyPartResult><ETag>"p"</ETag></CopyPartResult>`)
		})
		_, err := s.CopyPart(t.Context(), engine.Upload{Key: "to", ID: "u"}, 1, engine.CopySource{Key: "a/b c+%2F", VersionID: "v1", ETag: `"e"`})
		if want := point + "/mine/object/a/b%20c%2B%252F?versionId=v1"; err != nil || got != want {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
	}
}

// An adoption or a move would drop an object's annotations, so neither begins.
func TestAnnotatedObjectsStay(t *testing.T) {
	for name, c := range map[string]struct {
		status  int
		listing string
		refusal string
	}{
		"annotated":   {200, "<Annotations><AnnotationEntry><AnnotationName>a</AnnotationName></AnnotationEntry></Annotations>", "has annotations"},
		"plain":       {200, "<Annotations/>", ""},
		"not allowed": {403, "", "may have annotations"},
		"unsupported": {501, "", ""},
	} {
		var writes int
		g, tok := owningGuard(t, onAWS("bucket", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Date", time.Now().UTC().Format(http.TimeFormat))
			switch q := r.URL.Query(); {
			case r.Method == http.MethodPut || r.Method == http.MethodPost:
				writes++
				xmlError(w, r, 403, "AccessDenied", "this is far enough")
			case q.Has("acl"):
				_, _ = io.WriteString(w, "<AccessControlPolicy/>")
			case q.Has("annotation"):
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, "<ListObjectAnnotationsOutput>"+c.listing+"</ListObjectAnnotationsOutput>")
			case q.Has("tagging"):
				_, _ = io.WriteString(w, "<Tagging><TagSet/></Tagging>")
			case r.URL.Path == "/old" || r.URL.Path == "/fenced":
				if r.URL.Path == "/fenced" {
					record := engine.Record{Issuer: testID, Scope: "s", Number: 1, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
					w.Header().Set("X-Amz-Meta-"+engine.RecordKey, record.String())
				}
				w.Header().Set("ETag", `"e"`)
				w.Header().Set("Content-Length", "7000000")
			case r.URL.Path == "/":
				xmlError(w, r, 403, "AccessDenied", "no settings")
			default:
				xmlError(w, r, 404, "NoSuchKey", "")
			}
		}), engine.Options{})
		for op, do := range map[string]func() error{
			"adopt": func() error { _, err := g.Adopt(t.Context(), tok, "old", nil); return err },
			"move":  func() error { _, _, err := g.Move(t.Context(), tok, "new", "fenced", nil); return err },
		} {
			writes = 0
			err := do()
			if err == nil || !strings.Contains(err.Error(), c.refusal) || (writes == 0) != (c.refusal != "") {
				t.Errorf("%s, %s: %d writes, %v", name, op, writes, err)
			}
		}
	}
}

// The SDK's cache asks again at every use of credentials that expire soon.
func TestLimitedWritesWithEverNewKeys(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("ETag", `"e"`) })
	c := s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: &r.URL, UsePathStyle: true,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: rand.Text(), SecretAccessKey: secret}, nil
		}),
	})
	l := engine.Limit{From: time.Now().Truncate(time.Second), For: time.Minute}
	if _, err := s3store.NewAWSAdapter(c, "bucket", nil).Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(l), Body: engine.Bytes(nil)}); err != nil {
		t.Error(err)
	}
	resp, err := s3store.NewForwarder(c, "bucket", nil).Within(httptest.NewRequestWithContext(t.Context(), http.MethodDelete, "/k?tagging", nil), l)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
}
