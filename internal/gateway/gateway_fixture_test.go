package gateway_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// A holdingStore calls before, if it is set, ahead of the next completion of an upload.
type holdingStore struct {
	engine.Store
	before atomic.Pointer[func()]
}

func (s *holdingStore) hold(before func()) { s.before.Store(&before) }

func (s *holdingStore) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	if before := s.before.Swap(nil); before != nil {
		(*before)()
	}
	return s.Store.CompleteUpload(ctx, up, req)
}

// holding prepares an exclusive fixture for [gatewayFixture.handOver].
func (w *gatewayFixture) holding() {
	s := &holdingStore{Store: w.store}
	w.store, w.guard.NoWait = s, false
}

// handOver calls claim, which starts a newer owner, while the completion of an upload to key is on
// its way. The newer owner must start after that completion, and without the full wait.
func (w *gatewayFixture) handOver(t *testing.T, key string, upload func() error, claim func()) {
	t.Helper()
	sent, waits, uploaded := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	w.store.(interface{ hold(func()) }).hold(func() {
		close(sent)
		select {
		case <-waits:
			time.Sleep(2 * time.Second) // the former owner notices the claim meanwhile
		case <-t.Context().Done():
		}
	})
	go func() { uploaded <- upload() }()
	select {
	case <-sent:
	case err := <-uploaded:
		t.Fatalf("nothing was completed: %v", err)
	}
	var announced time.Time
	w.guard.Waiting = func(wait engine.Waiting) {
		announced = time.Now().Add(wait.For)
		close(waits)
	}
	claim()
	if _, err := w.store.Head(t.Context(), key, engine.HeadOptions{}); err != nil {
		t.Errorf("the newer owner has started before the completion: %v", err)
	}
	if time.Until(announced) < 30*time.Second {
		t.Errorf("no hand-over ended the wait until %s", announced)
	}
	must(t, <-uploaded)
}

// A gatewayFixture is a store and an issuer, shared by the gateways of several owners.
type gatewayFixture struct {
	store   engine.Store
	bucket  string
	forward http.RoundTripper
	issuer  *localstack.Local
	profile engine.ProfileSource
	// Settings for the next owner. Without a token it takes a fresh one.
	guard   engine.Options
	session engine.SessionOptions
	token   engine.Token
	// issue takes the tokens. Without it, the first owner creates a scope for the whole bucket, in which
	// each owner starts by releasing the permits of the Guards in former.
	issue  func() (engine.Token, error)
	former *[]*engine.Guard
}

var buckets atomic.Int64

// onEachStore runs test on every store: the embedded one, and MinIO, with and without
// the staging that AWS needs.
func onEachStore(t *testing.T, test func(t *testing.T, w *gatewayFixture)) {
	t.Run("embedded", func(t *testing.T) { test(t, localFixture(t)) })
	for name, direct := range map[string]bool{"minio": true, "minio, staged": false} {
		t.Run(name, func(t *testing.T) {
			m := serverstest.SharedMinIO(t)
			test(t, minioFixture(t, m, openLocal(t), direct))
		})
	}
}

func localFixture(t testing.TB) *gatewayFixture {
	t.Helper()
	l := openLocal(t)
	s := front.Unseal(l.Store("bucket"))
	return &gatewayFixture{store: s, bucket: "bucket", forward: gateway.FromStore(s), issuer: l}
}

// openLocal opens an embedded store, sometimes only for its issuer.
func openLocal(t testing.TB) *localstack.Local {
	t.Helper()
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func minioFixture(t testing.TB, m *servers.Server, l *localstack.Local, direct bool) *gatewayFixture {
	t.Helper()
	w := &gatewayFixture{bucket: fmt.Sprintf("gateway-%d", buckets.Add(1)), issuer: l}
	c := serverstest.S3Client(m)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &w.bucket}); err != nil {
		t.Fatal(err)
	}
	w.store, w.forward = front.Unseal(s3store.New(c, w.bucket, nil)), s3store.NewForwarder(c, w.bucket, nil)
	w.profile = func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, TimeLimited: true, CompletesAfterChange: direct}, nil
	}
	return w
}

// kmsFixture is a MinIO bucket that encrypts with KMS by default.
func kmsFixture(t testing.TB, m *servers.Server) *gatewayFixture {
	t.Helper()
	w := minioFixture(t, m, openLocal(t), true)
	if _, err := serverstest.S3Client(m).PutBucketEncryption(t.Context(), &s3.PutBucketEncryptionInput{
		Bucket: &w.bucket, ServerSideEncryptionConfiguration: &types.ServerSideEncryptionConfiguration{Rules: []types.ServerSideEncryptionRule{{
			ApplyServerSideEncryptionByDefault: &types.ServerSideEncryptionByDefault{SSEAlgorithm: types.ServerSideEncryptionAwsKms, KMSMasterKeyID: new("s3fence-key")},
		}}},
	}); err != nil {
		t.Fatal(err)
	}
	return w
}

// An owner is a program with a gateway of its own.
type owner struct {
	*s3.Client
	sender  *http.Client // of raw requests, if not the default
	t       testing.TB
	gateway *gateway.Gateway
	guard   *engine.Guard
	server  *httptest.Server
	url     string
	key     gateway.Key
	token   engine.Token
	bucket  *string
	// attempts counts the requests of a client that loses answers.
	attempts atomic.Int64

	mu     sync.Mutex
	events []gateway.Event
}

// owner starts a gateway under a fresh token and claims the scope with it.
func (w *gatewayFixture) owner(t testing.TB, change ...func(*gateway.Options)) *owner {
	t.Helper()
	o := w.unserved(t, change...)
	srv := httptest.NewServer(o.gateway)
	t.Cleanup(srv.Close)
	o.server, o.url = srv, srv.URL
	o.Client = o.client(o.key)
	return o
}

// reader starts a gateway without a scope.
func (w *gatewayFixture) reader(t testing.TB) *owner {
	t.Helper()
	o := &owner{t: t, key: gateway.NewKey(), bucket: &w.bucket, guard: vouched.Guard(w.store, nil)}
	var err error
	o.gateway, err = gateway.New(gateway.Options{Buckets: map[string]gateway.Bucket{w.bucket: {Guard: o.guard, Forward: w.forward}}, Keys: []gateway.Key{o.key}})
	must(t, err)
	o.server = httptest.NewServer(o.gateway)
	t.Cleanup(o.server.Close)
	o.url = o.server.URL
	o.Client = o.client(o.key)
	return o
}

// inBubble is like owner, for a test on the fake clock.
func (w *gatewayFixture) inBubble(t *testing.T) *owner {
	t.Helper()
	o := w.unserved(t)
	o.url = bubble.URL
	o.sender = httptest.NewTestServer(t, o.gateway).Client()
	o.Client = s3.New(o.client(o.key).Options(), func(options *s3.Options) { options.HTTPClient = o.sender })
	return o
}

// unserved is an owner whose gateway does not listen.
func (w *gatewayFixture) unserved(t testing.TB, change ...func(*gateway.Options)) *owner {
	t.Helper()
	o := &owner{t: t, key: gateway.NewKey(), bucket: &w.bucket, token: w.token}
	if w.issue == nil {
		w.exclusive(t, "").former = new([]*engine.Guard)
	}
	options := w.guard
	options.Profile = w.profile
	o.guard = vouched.Guard(w.store, &options)
	if o.token.IsZero() {
		w.releaseFormer(t)
		var err error
		o.token, err = w.issue()
		must(t, err)
	}
	if w.former != nil {
		*w.former = append(*w.former, o.guard)
		t.Cleanup(func() { _ = o.guard.Release(t.Context()) }) // or it would go on trying after the store is closed
	}
	s, err := o.guard.ResumeSession(t.Context(), o.token, &w.session)
	if err != nil {
		t.Fatal(err)
	}
	opts := gateway.Options{
		Buckets: map[string]gateway.Bucket{w.bucket: {Guard: o.guard, Forward: w.forward}},
		Keys:    []gateway.Key{o.key},
		Scopes:  []gateway.Scope{{Bucket: w.bucket, Session: s}},
		Observe: func(e gateway.Event) {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.events = append(o.events, e)
		},
	}
	for _, f := range change {
		f(&opts)
	}
	if o.gateway, err = gateway.New(opts); err != nil {
		t.Fatal(err)
	}
	return o
}

func (w *gatewayFixture) releaseFormer(t testing.TB) {
	t.Helper()
	if w.former != nil {
		for _, g := range *w.former {
			must(t, g.Release(t.Context()))
		}
	}
}

// bury leaves a tombstone at each key, as an unconverted scope did.
func (w *gatewayFixture) bury(t testing.TB, keys ...string) {
	t.Helper()
	for _, key := range keys {
		unconverted.Tombstone(t, w.store, key, unconverted.Record(engine.IssuerID{9}, "old", 1))
	}
}

func (o *owner) client(key gateway.Key) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &o.url, UsePathStyle: true, RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(key.Access, key.Secret, key.Session),
	})
}

func (o *owner) put(key, body string, change ...func(*s3.PutObjectInput)) (*s3.PutObjectOutput, error) {
	in := &s3.PutObjectInput{Bucket: o.bucket, Key: &key, Body: strings.NewReader(body)}
	for _, f := range change {
		f(in)
	}
	return o.PutObject(o.t.Context(), in)
}

func (o *owner) get(key string) (string, error) {
	out, err := o.GetObject(o.t.Context(), &s3.GetObjectInput{Bucket: o.bucket, Key: &key})
	if err != nil {
		return "", err
	}
	defer out.Body.Close()
	for name := range out.Metadata {
		if strings.HasPrefix(name, "fence-") {
			o.t.Errorf("the program sees %s", name)
		}
	}
	b, err := io.ReadAll(out.Body)
	return string(b), err
}

// holds checks an object's content, as read by its newest owner.
func (o *owner) holds(key, want string) {
	o.t.Helper()
	if got, err := o.get(key); err != nil || got != want {
		o.t.Errorf("%s holds %d bytes %.40q, %v; want %d %.40q", key, len(got), got, err, len(want), want)
	}
}

// refused checks the code of an error, and a part of its message.
func refused(t *testing.T, err error, code, message string) {
	t.Helper()
	var api smithy.APIError
	if !errors.As(err, &api) || api.ErrorCode() != code || !strings.Contains(api.ErrorMessage(), message) {
		t.Errorf("%v, want %s: ...%s...", err, code, message)
	}
}

// An upload is a program's multipart upload.
type upload struct {
	o       *owner
	key, id string
}

func (o *owner) begin(key string) *upload {
	o.t.Helper()
	out, err := o.CreateMultipartUpload(o.t.Context(), &s3.CreateMultipartUploadInput{
		Bucket: o.bucket, Key: &key, ContentType: aws.String("text/x-test"), Metadata: map[string]string{"mine": "yes", "fence-token": "forged"},
	})
	if err != nil {
		o.t.Fatal(err)
	}
	return &upload{o, key, *out.UploadId}
}

func (u *upload) part(n int32, body string) types.CompletedPart {
	u.o.t.Helper()
	out, err := u.o.UploadPart(u.o.t.Context(), &s3.UploadPartInput{Bucket: u.o.bucket, Key: &u.key, UploadId: &u.id, PartNumber: &n, Body: strings.NewReader(body)})
	if err != nil {
		u.o.t.Fatal(err)
	}
	return types.CompletedPart{ETag: out.ETag, PartNumber: &n}
}

func (u *upload) complete(parts ...types.CompletedPart) (*s3.CompleteMultipartUploadOutput, error) {
	return u.o.CompleteMultipartUpload(u.o.t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: u.o.bucket, Key: &u.key, UploadId: &u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
}

func (u *upload) abort() error {
	_, err := u.o.AbortMultipartUpload(u.o.t.Context(), &s3.AbortMultipartUploadInput{Bucket: u.o.bucket, Key: &u.key, UploadId: &u.id})
	return err
}

func entries(objects []types.Object, prefixes []types.CommonPrefix) (all []string) {
	for _, o := range objects {
		all = append(all, *o.Key)
	}
	for _, p := range prefixes {
		all = append(all, *p.Prefix)
	}
	return all
}

// raw sends a request as it is, signed by the SDK's signer, and returns the answer.
func (o *owner) raw(t *testing.T, method, path string, body io.Reader, size int64) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, o.url+path, body)
	if err != nil {
		t.Fatal(err)
	}
	r.ContentLength = size
	return o.do(t, r)
}

// do signs a request and sends it.
func (o *owner) do(t *testing.T, r *http.Request) *http.Response {
	t.Helper()
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	creds := aws.Credentials{AccessKeyID: o.key.Access, SecretAccessKey: o.key.Secret}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	if err := signer.SignHTTP(t.Context(), creds, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()); err != nil {
		t.Fatal(err)
	}
	resp, err := cmp.Or(o.sender, http.DefaultClient).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// ask sends a request with headers, given as names and values, and returns its status and body.
func (o *owner) ask(t *testing.T, method, path, body string, headers ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, o.url+"/"+*o.bucket+path, strings.NewReader(body))
	must(t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp := o.do(t, r)
	b, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp.StatusCode, string(b)
}

func proxyTo(t *testing.T, url string, faults *faultproxy.Chooser) *faultproxy.Proxy {
	t.Helper()
	p := faulty.Proxy(t, url)
	p.Randomly(faults)
	return p
}

// loseAnswers gives the owner a client that loses one answer in six, and retries.
func (o *owner) loseAnswers(t *testing.T, seed uint64) {
	t.Helper()
	faults, err := faultproxy.Random(seed, faultproxy.Weight{Weight: 5}, faultproxy.Weight{Weight: 1, Fault: faultproxy.Fault{Kind: faultproxy.DropAnswer}})
	if err != nil {
		t.Fatal(err)
	}
	o.url = proxyTo(t, o.url, faults).URL()
	o.Client = s3.New(o.client(o.key).Options(), func(c *s3.Options) {
		c.RetryMaxAttempts = 0
		inner := c.HTTPClient
		c.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			o.attempts.Add(1)
			return inner.Do(r)
		})
		c.Retryer = retry.NewStandard(func(s *retry.StandardOptions) { s.MaxBackoff = time.Millisecond })
	})
}

// inOnePart writes an object by a multipart upload.
func (o *owner) inOnePart(key, body string, change ...func(*s3.CreateMultipartUploadInput)) error {
	ctx, number := o.t.Context(), int32(1)
	in := &s3.CreateMultipartUploadInput{Bucket: o.bucket, Key: &key}
	for _, f := range change {
		f(in)
	}
	up, err := o.CreateMultipartUpload(ctx, in)
	if err != nil {
		return err
	}
	part, err := o.UploadPart(ctx, &s3.UploadPartInput{Bucket: o.bucket, Key: &key, UploadId: up.UploadId, PartNumber: &number, Body: strings.NewReader(body)})
	if err != nil {
		return err
	}
	_, err = o.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: o.bucket, Key: &key, UploadId: up.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{PartNumber: &number, ETag: part.ETag}}},
	})
	return err
}

// An openPut is a PUT whose body the test sends piece by piece.
type openPut struct {
	*io.PipeWriter
	status chan int
}

func (o *owner) open(t *testing.T, path string, size int, headers ...string) openPut {
	body, pipe := io.Pipe()
	p := openPut{pipe, make(chan int, 1)}
	t.Cleanup(func() { pipe.Close() })
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, o.url+"/"+*o.bucket+path, body)
	must(t, err)
	for r.ContentLength = int64(size); len(headers) > 0; headers = headers[2:] {
		r.Header.Set(headers[0], headers[1])
	}
	go func() {
		defer close(p.status)
		p.status <- o.do(t, r).StatusCode
	}()
	return p
}

// tries sends a request such as "PUT /bucket/k" with a header NAME=VALUE, and returns its status.
func (o *owner) tries(t *testing.T, signed bool, line, header, body string) int {
	method, path, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, o.url+path, strings.NewReader(body))
	must(t, err)
	if name, value, ok := strings.Cut(header, "="); ok {
		r.Header.Set(name, value)
	}
	if signed {
		resp := o.do(t, r)
		resp.Body.Close()
		return resp.StatusCode
	}
	answer := httptest.NewRecorder()
	o.gateway.ServeHTTP(answer, r)
	return answer.Code
}

// reach lets the fixture's owners reach m through a proxy, until the test ends. A Guard tries for
// minutes to release its permit, and by then the proxy's port may be another test's.
func (w *gatewayFixture) reach(t *testing.T, m *servers.Server, network *faultproxy.Proxy) {
	var ended atomic.Bool
	t.Cleanup(func() { ended.Store(true) })
	options := serverstest.S3Client(serverstest.At(m, network.URL())).Options()
	options.HTTPClient = awshttp.NewBuildableClient().WithDialerOptions(func(d *net.Dialer) {
		d.Control = func(string, string, syscall.RawConn) error {
			if ended.Load() {
				return errors.New("the test has ended")
			}
			return nil
		}
	})
	client := s3.New(options)
	w.store = front.Unseal(s3store.New(client, w.bucket, nil))
	w.forward = s3store.NewForwarder(client, w.bucket, nil)
}

// An endingStore is minio-go's store until its test ends, for the reason that [gatewayFixture.reach] gives.
// minio-go's PUT also reads os.Stdout, which the examples replace once the tests have ended.
type endingStore struct {
	engine.Store
	mu    sync.RWMutex
	ended bool
}

func untilTestEnds(t *testing.T, store *s3store.MinIOStore) *endingStore {
	s := &endingStore{Store: front.Unseal(store)}
	t.Cleanup(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended = true
	})
	return s
}

func (s *endingStore) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ended {
		return engine.PutResult{}, engine.ErrDenied
	}
	return s.Store.Put(ctx, key, r)
}

func (s *endingStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ended {
		return engine.Object{}, nil, engine.ErrDenied
	}
	return s.Store.Get(ctx, key, o)
}

// writes puts each key, or deletes it if it begins with a minus. It returns the last error.
func (o *owner) writes(keys ...string) (err error) {
	o.t.Helper()
	for _, key := range keys {
		if err != nil {
			o.t.Fatal(err)
		}
		if key, deletes := strings.CutPrefix(key, "-"); deletes {
			_, err = o.DeleteObject(o.t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: &key})
		} else {
			_, err = o.put(key, o.token.String())
		}
	}
	return err
}

// asAttempt makes a request the n-th attempt of the call with this id. An empty id and the
// attempt 0 leave their headers out. No header tells of the body's bytes.
func asAttempt(id string, n int) func(*s3.Options) {
	mark := middleware.FinalizeMiddlewareFunc("attempt", func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		h := in.Request.(*smithyhttp.Request).Header
		if h.Set("Amz-Sdk-Invocation-Id", id); id == "" {
			h.Del("Amz-Sdk-Invocation-Id")
		}
		if h.Set("Amz-Sdk-Request", fmt.Sprintf("ttl=20260101T000000Z; attempt=%d; max=9", n)); n == 0 {
			h.Del("Amz-Sdk-Request")
		}
		return next.HandleFinalize(ctx, in)
	})
	return func(o *s3.Options) {
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware, func(s *middleware.Stack) error {
			return s.Finalize.Insert(mark, "Signing", middleware.Before)
		})(o)
	}
}

func (o *owner) copy(from, to string) error {
	_, err := o.CopyObject(o.t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: &to, CopySource: new(*o.bucket + "/" + from)})
	return err
}

func (o *owner) lacks(t *testing.T, key string) {
	t.Helper()
	_, err := o.get(key)
	refused(t, err, "NoSuchKey", "")
}

func ok[T any](_ T, err error) error { return err }

// A meddling store lets a test act around the next PUT of the key "k".
type meddling struct {
	engine.Store
	next atomic.Pointer[func(ctx context.Context, put func() error) error]
}

func (w *gatewayFixture) meddle() *meddling {
	m := &meddling{Store: w.store}
	w.store = m
	return m
}

func (m *meddling) around(f func(ctx context.Context, put func() error) error) { m.next.Store(&f) }

func (m *meddling) Put(ctx context.Context, key string, r engine.PutRequest) (res engine.PutResult, err error) {
	put := func() error {
		res, err = m.Store.Put(ctx, key, r)
		return err
	}
	if key == "k" {
		if f := m.next.Swap(nil); f != nil {
			err := (*f)(ctx, put)
			return res, err
		}
	}
	err = put()
	return res, err
}

// inCall makes a request the next attempt of a call, as an SDK's retry is. Without an id it is
// that of a client that does not identify its calls.
func inCall(id string) func(*s3.Options) { return asAttempt(id, int(attemptsMade.Add(1))) }

var attemptsMade atomic.Int64

// send puts "k" as an attempt of a call.
func (o *owner) send(call, body string, in s3.PutObjectInput) error {
	in.Bucket, in.Key, in.Body = o.bucket, new("k"), strings.NewReader(body)
	_, err := o.PutObject(o.t.Context(), &in, inCall(call))
	return err
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// join starts another gateway under o's token, as on another machine.
func (w *gatewayFixture) join(t testing.TB, o *owner, change ...func(*gateway.Options)) *owner {
	t.Helper()
	joined := *w
	joined.token = o.token
	return joined.owner(t, change...)
}

func sharesToken(t *testing.T, w *gatewayFixture) {
	driver := w.owner(t)
	executor, retried := w.join(t, driver), w.join(t, driver)
	must(t, executor.writes("a", "b", "c", "part", "big", "uploaded"))
	must(t, driver.writes("-c"))
	_, err := executor.get("c")
	refused(t, err, "NoSuchKey", "")
	for i, o := range []*owner{retried, executor, driver, retried} {
		_, err = o.put("part", fmt.Sprint(i))
		must(t, err)
		driver.holds("part", fmt.Sprint(i))
	}
	large := strings.Repeat("x", 9<<20)
	_, err = w.join(t, driver).put("big", large)
	must(t, err)
	driver.holds("big", large)
	_, err = w.join(t, driver).put("b", "mine", func(in *s3.PutObjectInput) { in.IfNoneMatch = new("*") })
	refused(t, err, "PreconditionFailed", "exists")

	// As with Hadoop's magic committer: a task uploads, and the driver completes.
	up := retried.begin("uploaded")
	part := up.part(1, "by a task")
	for _, up.o = range []*owner{driver, executor} {
		_, err = up.complete(part)
		must(t, err)
		driver.holds("uploaded", "by a task")
	}

	// A retry is applied again if the key has changed since, as on S3, unless it has a condition.
	create := s3.PutObjectInput{IfNoneMatch: new("*")}
	must(t, executor.send("create", "created", create))
	must(t, executor.send("again", "first", s3.PutObjectInput{}))
	must(t, driver.send("", "second", s3.PutObjectInput{}))
	must(t, executor.send("again", "first", s3.PutObjectInput{}))
	must(t, executor.send("create", "created", create))
	driver.holds("k", "first")

	var all errgroup.Group
	for i, o := range []*owner{driver, executor, retried} {
		all.Go(func() (err error) {
			for n := 0; n < 5 && err == nil; n++ {
				_, err = o.put("contended", fmt.Sprint(i, n))
			}
			return err
		})
	}
	must(t, all.Wait())
}

func (o *owner) deleteAll(keys ...string) (*s3.DeleteObjectsOutput, error) {
	in := &s3.DeleteObjectsInput{Bucket: o.bucket, Delete: &types.Delete{}}
	for _, key := range keys {
		in.Delete.Objects = append(in.Delete.Objects, types.ObjectIdentifier{Key: &key})
	}
	return o.DeleteObjects(o.t.Context(), in)
}

// plain writes an object without the guard.
func (w *gatewayFixture) plain(t testing.TB, key, body string) {
	t.Helper()
	_, err := w.store.Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(body))})
	must(t, err)
}

// exclusive makes the fixture's scope an exclusive one that owns prefix. No owner waits in it.
func (w *gatewayFixture) exclusive(t testing.TB, prefix string) *gatewayFixture {
	t.Helper()
	if given := w.profile; given != nil {
		w.profile = func(ctx context.Context) (engine.Profile, error) {
			p, err := given(ctx)
			p.LimitedWrites = true
			return p, err
		}
	}
	g, id, number := engine.New(w.store, &engine.Options{Profile: w.profile}), engine.IssuerID{1}, int64(0)
	_, err := g.MakeExclusive(t.Context(), "scope", engine.ExclusiveOptions{Issuer: id, Owns: []string{w.store.URL(prefix)}})
	must(t, err)
	w.guard.NoWait = true
	w.issue = func() (engine.Token, error) {
		number++
		tok, err := engine.NewToken(id, "scope", number)
		must(t, err)
		return tok.Exclusive(g.Home())
	}
	return w
}

// readsAllOf lets a gateway's programs read every bucket of the store.
func readsAllOf(store *s3.Client) func(*gateway.Options) {
	return func(o *gateway.Options) {
		o.OtherBucket = func(_ context.Context, name string) (gateway.Bucket, error) {
			return gateway.Bucket{Guard: vouched.Guard(front.Unseal(s3store.New(store, name, nil)), nil), Forward: s3store.NewForwarder(store, name, nil)}, nil
		}
	}
}

// answering returns a gateway's option that forwards the requests for the bucket "bucket" to h.
func answering(t *testing.T, h http.HandlerFunc) func(*gateway.Options) {
	server := loopback.NewServer(h)
	t.Cleanup(server.Close)
	store := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &server.URL, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider("a", "b", ""),
	})
	return func(o *gateway.Options) {
		readsAllOf(store)(o)
		o.Buckets["bucket"] = gateway.Bucket{Guard: o.Buckets["bucket"].Guard, Forward: s3store.NewForwarder(store, "bucket", nil)}
	}
}

// proxied puts a proxy between the fixture's gateways and MinIO.
func (w *gatewayFixture) proxied(t *testing.T) *faultproxy.Proxy {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	p := proxyTo(t, m.URL, nil)
	w.reach(t, m, p)
	return p
}
