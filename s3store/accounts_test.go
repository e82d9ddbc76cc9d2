package s3store_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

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
			s, h := sdk.open(client{url: r.URL, opts: opts}, t), guard.Headers{ACL: c.acl}
			_, _ = s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes(nil), SSE: c.sse, Headers: h})
			_, _ = s.CreateUpload(t.Context(), "k", guard.UploadRequest{SSE: c.sse, Headers: h})
			if len(got) != 2 || got[0] != c.want || got[1] != c.want {
				t.Errorf("%s sent %q, want twice %q", sdk.name, got, c.want)
			}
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
		for o, want := range map[s3store.Options]string{{}: "aws:kms ", {SSE: "AES256"}: "AES256 ", {SSE: "aws:kms", SSEKMSKeyID: "ours"}: "aws:kms ours"} {
			if set, err := sdk.open(client{url: r.URL, opts: &o}, t).Settings(t.Context()); err != nil || set.DefaultSSE+" "+set.DefaultKMSKeyID != want {
				t.Errorf("%s with %+v: %+v, %v", sdk.name, o, set, err)
			}
		}
	}
}

func TestDenialOfAnUnsignedPayload(t *testing.T) {
	const denied = "User: u is not authorized to perform: s3:PutObject with an explicit deny in a resource-based policy"
	for _, c := range []struct {
		start   func(http.Handler) *httptest.Server
		message string
		named   bool
	}{
		{httptest.NewTLSServer, denied, true},
		{httptest.NewTLSServer, "Access Denied", true},
		{httptest.NewTLSServer, strings.ReplaceAll(notListed, "s3:ListBucket", "s3:PutObject"), false},
		{httptest.NewServer, denied, false},
	} {
		server := c.start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { xmlError(w, r, 403, "AccessDenied", c.message) }))
		t.Cleanup(server.Close)
		for _, sdk := range sdks {
			s := sdk.open(client{url: server.URL, transport: server.Client().Transport}, t)
			errs := []error{create(t.Context(), s)}
			for _, w := range limitedWrites {
				_, err := w.write(t.Context(), s, guard.Limit{From: time.Now().Truncate(time.Second), For: time.Minute})
				errs = append(errs, err)
			}
			for _, err := range errs {
				if advice := strings.Join(s3store.CauseOf(err).Advice, "\n"); strings.Contains(advice, "UNSIGNED-PAYLOAD") != c.named {
					t.Errorf("%s at %s: %v: %q", sdk.name, server.URL, err, advice)
				}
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
func onAWS(bucket string, h http.HandlerFunc) *s3store.Store {
	return s3store.New(s3.New(s3.Options{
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
		_, err := s.CopyPart(t.Context(), guard.Upload{Key: "to", ID: "u"}, 1, guard.CopySource{Key: "a/b c+%2F", VersionID: "v1", ETag: `"e"`})
		if want := point + "/mine/object/a/b%20c%2B%252F?versionId=v1"; err != nil || got != want {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
	}
}

// An adoption or a move would drop an object's annotations, so neither begins.
func TestAnnotatedObjectsStay(t *testing.T) {
	tok, err := guard.ParseToken("f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		status  int
		listing string
		refused bool
	}{
		"annotated":   {200, "<Annotations><AnnotationEntry><AnnotationName>a</AnnotationName></AnnotationEntry></Annotations>", true},
		"plain":       {200, "<Annotations/>", false},
		"not allowed": {403, "", false},
	} {
		var writes int
		g := guard.New(onAWS("bucket", func(w http.ResponseWriter, r *http.Request) {
			switch q := r.URL.Query(); {
			case r.Method == http.MethodPut || r.Method == http.MethodPost:
				writes++
				xmlError(w, r, 403, "AccessDenied", "this is far enough")
			case q.Has("annotation"):
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, "<ListObjectAnnotationsOutput>"+c.listing+"</ListObjectAnnotationsOutput>")
			case q.Has("tagging"):
				_, _ = io.WriteString(w, "<Tagging><TagSet/></Tagging>")
			case r.URL.Path == "/old" || r.URL.Path == "/fenced":
				if r.URL.Path == "/fenced" {
					record := guard.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: 1, Sequence: 1, WriteID: guard.WriteID{1}, State: guard.Live}
					w.Header().Set("X-Amz-Meta-"+guard.RecordKey, record.String())
				}
				w.Header().Set("ETag", `"e"`)
				w.Header().Set("Content-Length", "7000000")
			case r.URL.Path == "/":
				xmlError(w, r, 403, "AccessDenied", "no settings")
			default:
				xmlError(w, r, 404, "NoSuchKey", "")
			}
		}), nil)
		for op, do := range map[string]func() error{
			"adopt": func() error { _, err := g.Adopt(t.Context(), tok, "old", nil); return err },
			"move":  func() error { _, _, err := g.Move(t.Context(), tok, "new", "fenced", nil); return err },
		} {
			writes = 0
			err := do()
			if refused := errors.Is(err, guard.ErrInvalid) && strings.Contains(err.Error(), "has annotations"); refused != c.refused || (writes == 0) != c.refused {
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
	l := guard.Limit{From: time.Now().Truncate(time.Second), For: time.Minute}
	if _, err := s3store.New(c, "bucket", nil).Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent().Within(l), Body: guard.Bytes(nil)}); err != nil {
		t.Error(err)
	}
	resp, err := s3store.NewForwarder(c, "bucket", nil).Within(httptest.NewRequestWithContext(t.Context(), http.MethodDelete, "/k?tagging", nil), l)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
}
