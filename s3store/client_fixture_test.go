package s3store_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// The endpoints of a scripted store. Nothing can listen on port 0.
const (
	plainURL  = "http://127.0.0.1:0"
	secureURL = "https://127.0.0.1:0"
)

// A reply is one response of a scripted store, or the transport's error.
type reply struct {
	status        int // default: 200
	code, message string
	header        map[string]string
	err           error
	cut           bool // its body breaks off
}

// A scripted store is a transport that gives its replies in order, and then repeats the last.
type scripted struct {
	replies  []reply
	requests []*http.Request
	open     int // response bodies that have not been closed
}

func script(replies ...reply) *scripted { return &scripted{replies: replies} }

// scriptedDate is the Date of each response. The limit longAgo has just begun.
var scriptedDate = longAgo.From.Add(time.Second)

var stored = reply{header: map[string]string{"ETag": `"e2"`, "Last-Modified": "Fri, 24 May 2013 09:00:00 GMT"}}

func (s *scripted) RoundTrip(r *http.Request) (*http.Response, error) {
	next := s.replies[min(len(s.requests), len(s.replies)-1)]
	s.requests = append(s.requests, r)
	if r.Body != nil {
		io.Copy(io.Discard, r.Body)
		r.Body.Close()
	}
	if next.err != nil {
		return nil, next.err
	}
	status, body := cmp.Or(next.status, http.StatusOK), ""
	if next.code != "" {
		body = fmt.Sprintf("<Error><Code>%s</Code><Message>%s</Message></Error>", next.code, next.message)
	}
	header := http.Header{"Date": {scriptedDate.Format(http.TimeFormat)}}
	for k, v := range next.header {
		header.Set(k, v)
	}
	var text io.Reader = strings.NewReader(body)
	if next.cut {
		text = iotest.ErrReader(io.ErrUnexpectedEOF)
	}
	s.open++
	return &http.Response{
		StatusCode: status, Status: fmt.Sprint(status, " ", http.StatusText(status)), Header: header, Request: r,
		Body: &scriptedBody{text, s},
	}, nil
}

type scriptedBody struct {
	io.Reader
	of *scripted
}

func (b *scriptedBody) Close() error {
	if b.of != nil {
		b.of.open--
		b.of = nil
	}
	return nil
}

// methods returns the methods of the requests so far.
func (s *scripted) methods() string {
	var all []string
	for _, r := range s.requests {
		all = append(all, r.Method)
	}
	return strings.Join(all, " ")
}

// xmlError answers as a store does: with an error body, unless the request is a HEAD.
func xmlError(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	w.WriteHeader(status)
	if code != "" && r.Method != http.MethodHead {
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
	}
}

// cures checks that one of the cures contains want, or that there are none if want is empty.
func cures(t *testing.T, err error, want string) {
	t.Helper()
	c, ok := errors.AsType[*s3store.Cause](err)
	if !ok {
		if want != "" {
			t.Errorf("no cause in %v", err)
		}
		return
	}
	var helps []string
	for _, cure := range c.Cures {
		helps = append(helps, cure.String())
	}
	switch all := strings.Join(helps, "\n"); {
	case want == "" && all != "":
		t.Errorf("cures %q of an unknown cause", helps)
	case !strings.Contains(all, want):
		t.Errorf("cures %q, want one with %q", helps, want)
	case strings.ContainsAny(all+c.What, "{}"):
		t.Errorf("a text was not filled in: %q %q", c.What, helps)
	}
}

var buckets atomic.Int64

func newBucket(t *testing.T, c *s3.Client, versioned bool) string {
	t.Helper()
	name := fmt.Sprintf("s3fence-test-%d", buckets.Add(1))
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name}); err != nil {
		t.Fatal(err)
	}
	if versioned {
		if _, err := c.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
			Bucket: &name, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
		}); err != nil {
			t.Fatal(err)
		}
	}
	return name
}

// bothSDKs are the two ways to access a bucket on one server.
func bothSDKs(s *servers.Server, opts *s3store.Options) map[string]func(t *testing.T, bucket string) engine.Store {
	return map[string]func(*testing.T, string) engine.Store{
		"aws": func(_ *testing.T, bucket string) engine.Store {
			return s3store.NewAWSAdapter(serverstest.S3Client(s), bucket, opts)
		},
		"minio-go": func(t *testing.T, bucket string) engine.Store {
			return s3store.NewMinIOAdapter(serverstest.MinIOClient(t, s), bucket, opts)
		},
	}
}

func testToken(t *testing.T) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(engine.IssuerID{1}, "s", 1)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

var (
	removed = reply{status: 204, header: map[string]string{"x-amz-version-id": "marker"}}
	noKey   = reply{status: 404, code: "NoSuchKey"}
	denial  = reply{status: 403, code: "AccessDenied", message: "Access Denied"}
)

var upload = engine.Upload{Key: "k", ID: "id"}

func complete(ctx context.Context, s engine.Store) error {
	_, err := s.CompleteUpload(ctx, upload, engine.CompleteRequest{
		Condition: engine.IfMatch(`"e1"`), Parts: []engine.Part{{Number: 1, ETag: `"p"`}},
	})
	return err
}

func drain[T any](seq func(func(T, error) bool)) error {
	for _, err := range seq {
		if err != nil {
			return err
		}
	}
	return nil
}

// names returns a listing's keys, its versions after @, common prefixes in brackets.
func names(t *testing.T, s engine.Store, opts engine.ListOptions) (got []string, err error) {
	t.Helper()
	for l, err := range s.List(t.Context(), opts) {
		switch {
		case err != nil:
			return got, err
		case l.Prefix:
			got = append(got, "["+l.Key+"]")
		case opts.Versions:
			got = append(got, l.Key+"@"+l.ID)
		default:
			got = append(got, l.Key)
		}
	}
	return got, nil
}

const entryTime = "<LastModified>2026-12-02T10:00:00Z</LastModified>"

func contents(inside string, keys ...string) string {
	var b strings.Builder
	for _, k := range keys {
		fmt.Fprintf(&b, `<Contents><Key>%s</Key>%s<ETag>"e"</ETag>%s</Contents>`, url.QueryEscape(k), entryTime, inside)
	}
	return b.String()
}

func objectPage(next, entries string) string {
	more := ""
	if next != "" {
		more = "<IsTruncated>true</IsTruncated><NextContinuationToken>" + next + "</NextContinuationToken>"
	}
	return "<ListBucketResult><Name>bucket</Name><EncodingType>url</EncodingType>" + more + entries + "</ListBucketResult>"
}

// scriptedClient returns an SDK client with the user's own middleware.
func scriptedClient(store *scripted, own ...func(*middleware.Stack) error) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: aws.String(secureURL), UsePathStyle: true, HTTPClient: &http.Client{Transport: store},
		Credentials: credentials.NewStaticCredentialsProvider("AKIATEST", secret, ""), APIOptions: own,
	})
}

// A deadline is a context whose time is up when the test says so.
type deadline struct {
	context.Context
	done chan struct{}
	pass func()
}

func newDeadline(t *testing.T) deadline {
	done := make(chan struct{})
	d := deadline{context.Background(), done, sync.OnceFunc(func() { close(done) })}
	t.Cleanup(d.pass)
	return d
}

func (d deadline) Done() <-chan struct{} { return d.done }

func (d deadline) Err() error {
	select {
	case <-d.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// whileConnecting returns a context whose time is up once a request asks for a connection.
func whileConnecting(t *testing.T) context.Context {
	d := newDeadline(t)
	return httptrace.WithClientTrace(d, &httptrace.ClientTrace{GetConn: func(string) { d.pass() }})
}

// neverAnswering returns a server that gives no answer, and a context whose time is up once the
// server has got a whole request.
func neverAnswering(t *testing.T) (*recorder, context.Context) {
	d := newDeadline(t)
	return serve(t, func(http.ResponseWriter, *http.Request) {
		d.pass()
		<-t.Context().Done()
	}), d
}

// longAgo is a limit far from any current clock.
var longAgo = engine.Limit{From: time.Date(2013, 5, 24, 10, 0, 0, 0, time.UTC), For: 35 * time.Second}

// limitedWrites are a write of each kind, with all that a request may carry.
var limitedWrites = []struct {
	name  string
	write func(context.Context, engine.Store, engine.Limit) (engine.PutResult, error)
	// signed are the headers that must be signed.
	signed []string
	answer string
}{
	{"put", func(ctx context.Context, s engine.Store, l engine.Limit) (engine.PutResult, error) {
		return s.Put(ctx, "a b+c/é", engine.PutRequest{
			Condition: engine.IfMatch(`"e1"`).Within(l), Body: engine.Bytes([]byte("body")),
			SSE: "aws:kms", SSEKMSKeyID: "key-1", Tags: map[string]string{"a": "b"},
			Headers: engine.Headers{
				ContentType: "text/csv", ContentEncoding: "x", ContentDisposition: "inline", ContentLanguage: "en",
				CacheControl: "no-store", Expires: "Wed, 02 Dec 2026 10:00:00 GMT", StorageClass: "STANDARD_IA", WebsiteRedirect: "/r",
				Metadata: map[string]string{engine.RecordKey: "r1", "two": "a  b"},
			},
		})
	}, []string{
		"host", "content-length", "if-match", "x-amz-meta-fence-token", "x-amz-meta-two", "content-type", "content-encoding",
		"content-disposition", "content-language", "cache-control", "expires", "x-amz-storage-class", "x-amz-website-redirect-location",
		"x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id", "x-amz-tagging", "x-amz-checksum-crc32c",
		"x-amz-request-payer",
	}, ""},
	{"complete", func(ctx context.Context, s engine.Store, l engine.Limit) (engine.PutResult, error) {
		return s.CompleteUpload(ctx, upload, engine.CompleteRequest{
			Condition: engine.IfAbsent().Within(l), Parts: []engine.Part{{Number: 1, ETag: `"p"`}},
			Checksum: engine.Checksum{Algorithm: "CRC32C", Value: "4waSgw=="},
		})
	}, []string{"host", "content-length", "if-none-match", "x-amz-checksum-crc32c", "x-amz-checksum-type", "x-amz-request-payer"},
		`<CompleteMultipartUploadResult><Bucket>bucket</Bucket><Key>k</Key><ETag>"e2"</ETag></CompleteMultipartUploadResult>`},
}

const secret = "SECRETSECRETSECRET"

// A client describes how to reach a test server.
type client struct {
	url       string
	transport http.RoundTripper
	// retries is the client's retry setting, which should have no effect.
	retries int
	noCreds bool
	// checksums controls when the AWS SDK adds checksums. Default: "when supported", as
	// config.LoadDefaultConfig sets it.
	checksums aws.RequestChecksumCalculation
	// validation controls when it verifies checksums. Default: unchanged.
	validation aws.ResponseChecksumValidation
	opts       *s3store.Options
	// session is a session's token.
	session   string
	anonymous bool
	v2        bool // minio-go's old signatures
	// bucket is "bucket" by default.
	bucket string
	// source is where the credentials are from.
	source string
	// bare leaves out the transport that limits minio-go's requests.
	bare bool
}

var errNoCreds = errors.New("the metadata service is out")

type failingCreds struct{ miniocreds.Expiry }

func (failingCreds) Retrieve() (miniocreds.Value, error) { return miniocreds.Value{}, errNoCreds }
func (failingCreds) RetrieveWithCredContext(*miniocreds.CredContext) (miniocreds.Value, error) {
	return miniocreds.Value{}, errNoCreds
}
func (failingCreds) IsExpired() bool { return true }

func (c client) aws(t *testing.T) engine.Store {
	t.Helper()
	return s3store.NewAWSAdapter(c.awsClient(), cmp.Or(c.bucket, "bucket"), c.opts)
}

func (c client) forwarder() *s3store.Forwarder {
	return s3store.NewForwarder(c.awsClient(), cmp.Or(c.bucket, "bucket"), c.opts)
}

func (c client) awsClient() *s3.Client {
	o := s3.Options{
		Region: "us-east-1", BaseEndpoint: &c.url, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("AKIATEST", secret, c.session),
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts, o.MaxBackoff = max(1, c.retries), time.Millisecond
		}),
		HTTPClient:                 &http.Client{Transport: c.transport},
		RequestChecksumCalculation: cmp.Or(c.checksums, aws.RequestChecksumCalculationWhenSupported),
		ResponseChecksumValidation: c.validation,
	}
	if c.source != "" {
		o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "AKIATEST", SecretAccessKey: secret, Source: c.source}, nil
		})
	}
	if c.noCreds {
		o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{}, errNoCreds
		})
	}
	if c.anonymous {
		o.Credentials = aws.AnonymousCredentials{}
	}
	return s3.New(o)
}

func (c client) minio(t *testing.T) engine.Store {
	t.Helper()
	u, err := url.Parse(c.url)
	if err != nil {
		t.Fatal(err)
	}
	creds := miniocreds.NewStaticV4("AKIATEST", secret, c.session)
	if c.noCreds {
		creds = miniocreds.New(failingCreds{})
	}
	if c.v2 {
		creds = miniocreds.NewStaticV2("AKIATEST", secret, "")
	}
	if c.anonymous {
		creds = miniocreds.NewStaticV4("", "", "")
	}
	if c.transport == nil {
		if c.transport, err = minio.DefaultTransport(u.Scheme == "https"); err != nil {
			t.Fatal(err)
		}
	}
	if !c.bare {
		c.transport = s3store.LimitTransport(c.transport)
	}
	m, err := minio.New(u.Host, &minio.Options{
		Creds: creds, Secure: u.Scheme == "https", Region: "us-east-1", Transport: c.transport, MaxRetries: max(1, c.retries),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s3store.NewMinIOAdapter(m, cmp.Or(c.bucket, "bucket"), c.opts)
}

var sdks = []struct {
	name string
	open func(client, *testing.T) engine.Store
}{{"aws", client.aws}, {"minio-go", client.minio}}

// A recorder keeps the requests that it answers.
type recorder struct {
	*httptest.Server
	mu     sync.Mutex
	reqs   []*http.Request
	bodies []string
}

func serve(t *testing.T, answer http.HandlerFunc) *recorder {
	t.Helper()
	r := &recorder{}
	r.Server = loopback.NewIsolatedServer(r.record(answer))
	t.Cleanup(r.Close)
	return r
}

func (r *recorder) record(answer http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.mu.Lock()
		r.reqs, r.bodies = append(r.reqs, req), append(r.bodies, string(body))
		r.mu.Unlock()
		answer(w, req)
	})
}

func (r *recorder) requests() []*http.Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.reqs)
}

func (r *recorder) one(t *testing.T) *http.Request {
	t.Helper()
	reqs := r.requests()
	if len(reqs) != 1 {
		for _, req := range reqs {
			t.Log(req.Method, req.Host, req.URL, req.UserAgent())
		}
		t.Fatalf("%d requests, want one", len(reqs))
	}
	return reqs[0]
}

func create(ctx context.Context, s engine.Store) error {
	_, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("body"))})
	return err
}

var sentinels = []error{
	engine.ErrNotFound, engine.ErrNoBucket, engine.ErrPreconditionFailed, engine.ErrNoUpload, engine.ErrConflict,
	engine.ErrNotSent, engine.ErrDenied, engine.ErrUnsupported, engine.ErrRejected, engine.ErrExpired, engine.ErrNotYetValid,
}

// only checks that err is want and no other sentinel; nil is unknown.
func only(t *testing.T, what string, err, want error) {
	t.Helper()
	if err == nil {
		t.Errorf("%s: no error, want %v", what, want)
		return
	}
	for _, s := range sentinels {
		if got := errors.Is(err, s); got != (s == want) {
			t.Errorf("%s: is %q: %t, want only %v; the error: %v", what, s, got, want, err)
		}
	}
	if strings.Contains(err.Error(), secret) || strings.Contains(err.Error(), "AKIATEST") {
		t.Errorf("%s: credentials in the error: %v", what, err)
	}
}

func contains(t *testing.T, err error, want ...string) {
	t.Helper()
	for _, w := range want {
		if err == nil || !strings.Contains(err.Error(), w) {
			t.Errorf("%v: says nothing of %q", err, w)
		}
	}
}

func objectAnswer(body string, h map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `"e"`)
		w.Header().Set("Last-Modified", "Wed, 02 Dec 2026 10:00:00 GMT")
		w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		for k, v := range h {
			w.Header().Set(k, v)
		}
		_, _ = io.WriteString(w, body)
	}
}
