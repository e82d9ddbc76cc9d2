package s3store

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// unreachedMinIO returns a store whose requests are counted, and fail.
func unreachedMinIO(t *testing.T, bucket string, o minio.Options) (*minioAdapter, *int) {
	t.Helper()
	requests := new(0)
	o.MaxRetries, o.Transport = 1, transportFunc(func(*http.Request) (*http.Response, error) {
		*requests++
		return nil, &net.OpError{Op: "dial", Err: errCause}
	})
	if o.Creds == nil {
		o.Creds = credentials.NewStaticV4("access", "secret", "")
	}
	c, err := minio.New("127.0.0.1:0", &o)
	if err != nil {
		t.Fatal(err)
	}
	return newMinIOAdapter(c, bucket, nil), requests
}

// minio-go's own error for these would leave the outcome unknown.
func TestMinIORefusesItsBadNames(t *testing.T) {
	for bucket, key := range map[string]string{"b": "k", "bucket": " "} {
		s, _ := unreachedMinIO(t, bucket, minio.Options{Region: "us-east-1"})
		if err := s.Delete(t.Context(), key); !errors.Is(err, engine.ErrRejected) {
			t.Errorf("%q in %q: %v", key, bucket, err)
		}
	}
}

func TestMinIOOfflineIsNotSent(t *testing.T) {
	s, _ := unreachedMinIO(t, "bucket", minio.Options{})
	stop, err := s.client.HealthCheck(someLimit.For)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	if err := s.Delete(t.Context(), "k"); !errors.Is(err, engine.ErrNotSent) || !strings.Contains(err.Error(), "offline") {
		t.Error(err)
	}
}

// A hangingSource calls hang when it is asked for credentials.
type hangingSource struct {
	credentials.Static
	hang func()
}

func (h *hangingSource) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	h.hang()
	return credentials.Value{}, nil
}

func TestMinIOGivesUpOnItsCredentials(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	source := &hangingSource{hang: func() { cancel(); <-t.Context().Done() }}
	s, _ := unreachedMinIO(t, "bucket", minio.Options{Creds: credentials.New(source)})
	if _, err := s.ready(ctx, opPut, "k"); !errors.Is(err, engine.ErrNotSent) || !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestMinIOLooksForTheRegionOnce(t *testing.T) {
	s, requests := unreachedMinIO(t, "bucket", minio.Options{})
	if err := s.Delete(t.Context(), "k"); !errors.Is(err, engine.ErrNotSent) || *requests != 1 {
		t.Errorf("%v after %d requests", err, *requests)
	}
}

// minio-go makes up a code for a response without a body.
func TestMinIOKnowsWhoseCodeItIs(t *testing.T) {
	for code, stores := range map[string]bool{"AccessDenied": false, "403 Forbidden": false, "InvalidAccessKeyId": true} {
		c := &minioCall{transportState: &transportState{}}
		a, err := (&minioAdapter{bucket: newBucket("b", nil)}).fail(opHead, "k", minio.ErrorResponse{StatusCode: 403, Code: code}, c, "")
		if resp, _ := errors.AsType[minio.ErrorResponse](err); a.hasCode != stores || resp.Code != code {
			t.Errorf("%s: from the store: %t; errors.As finds %q", code, a.hasCode, resp.Code)
		}
	}
}

func TestMinIOThrottledWriteSlowsDownOnce(t *testing.T) {
	slowed := 0
	c := &minioCall{requestTracker: requestTracker{slowDown: func() { slowed++ }}, transportState: &transportState{}}
	s := &minioAdapter{bucket: newBucket("b", nil)}
	if s.failLimited(t.Context(), opPut, "k", minio.ErrorResponse{StatusCode: 503, Code: "SlowDown"}, c, ""); slowed != 1 {
		t.Errorf("slowed down %d times", slowed)
	}
}

func TestMinIONextRequestBeginsWithoutARecord(t *testing.T) {
	c := &minioCall{transportState: &transportState{owner: "1", transportRecord: transportRecord{hasCode: true, refused: errCause}}}
	if next := c.followUp(); next.owner != "1" || next.transportRecord != (transportRecord{}) {
		t.Errorf("%+v", next.transportState)
	}
}

// A negotiated connection has a protocol, as one of TLS does.
type negotiated struct {
	net.Conn
	protocol string
}

func (n negotiated) ConnectionState() tls.ConnectionState {
	return tls.ConnectionState{NegotiatedProtocol: n.protocol}
}

// A repeated request must not leave on an idle connection. One of HTTP/2 is shared, and sends
// nothing after the context has ended.
func TestMinIORepeatLosesItsConnection(t *testing.T) {
	s, _ := unreachedMinIO(t, "bucket", minio.Options{Region: "us-east-1"})
	for protocol, closes := range map[string]bool{"http/1.1": true, "h2": false} {
		first, _ := net.Pipe()
		second, _ := net.Pipe()
		err := s.once(t.Context(), &minioCall{requestTracker: requestTracker{host: s.host}, transportState: &transportState{}}, func(ctx context.Context) error {
			trace := httptrace.ContextClientTrace(ctx)
			for _, c := range []net.Conn{first, second} {
				trace.GetConn("")
				trace.GotConn(httptrace.GotConnInfo{Conn: negotiated{c, protocol}})
				trace.WroteHeaders()
			}
			return nil
		})
		if err != errRepeat || isClosed(first) || isClosed(second) != closes {
			t.Errorf("%s: %v; closed: the first %t, the second %t", protocol, err, isClosed(first), isClosed(second))
		}
	}
}

func TestHashingEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := sums(ctx, engine.Bytes([]byte("body")), "CRC32C", true); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestLimitTransportsDefault(t *testing.T) {
	base, ok := LimitTransport(nil).(limitTransport).base.(*http.Transport)
	if !ok || !base.DisableCompression || base.TLSClientConfig == nil || base.MaxIdleConnsPerHost != pool.Most {
		t.Errorf("not minio-go's transport for TLS, with a connection for each item of a transfer: %+v", base)
	}
	was := minio.DefaultTransport
	defer func() { minio.DefaultTransport = was }()
	minio.DefaultTransport = func(bool) (*http.Transport, error) { return nil, errCause }
	if LimitTransport(nil).(limitTransport).base != http.DefaultTransport {
		t.Error("it does not fall back on net/http's transport")
	}
}

type idleCloser struct {
	transportFunc
	closed bool
}

func (c *idleCloser) CloseIdleConnections() { c.closed = true }

func TestLimitTransportClosesIdleConnections(t *testing.T) {
	base := &idleCloser{}
	for _, b := range []http.RoundTripper{base, base.transportFunc} {
		(&http.Client{Transport: LimitTransport(b)}).CloseIdleConnections()
	}
	if !base.closed {
		t.Error("the base was not told")
	}
}

// through sends r with a transportState, and returns what reached the base, which fails.
func through(ctx context.Context, state *transportState, r *http.Request) (sent *http.Request, err error) {
	_, err = LimitTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
		sent = r
		return nil, errCause
	})).RoundTrip(r.WithContext(context.WithValue(ctx, transportStateKey{}, state)))
	return sent, err
}

// A refusal ends the call's context too, since minio-go would try again.
func TestLimitTransportRefuses(t *testing.T) {
	for name, state := range map[string]*transportState{
		"a question":               {ask: true},
		"a limit with another key": {limit: someLimit},
		"an owner with another":    {limit: someLimit, owner: "1"},
	} {
		ctx, cancel := state.withCancel(t.Context())
		r, body := signedRequest(t, http.MethodPut), &closeNoter{}
		r.Body = body
		sent, err := through(ctx, state, r)
		if sent != nil || err == nil || ctx.Err() == nil || !body.closed || !state.ask && state.refused != err {
			t.Errorf("%s: sent %v, with %v; the context: %v; the body is closed: %t", name, sent, err, ctx.Err(), body.closed)
		}
		cancel()
	}
	// A read has no context to end.
	if sent, err := through(t.Context(), &transportState{owner: "1"}, signedRequest(t, http.MethodGet)); sent != nil || err == nil {
		t.Errorf("a read: sent %v, with %v", sent, err)
	}
}

// minio-go may send a GET for the bucket's region within the same call.
func TestLimitTransportChangesOnlyTheDelete(t *testing.T) {
	for method, changed := range map[string]bool{http.MethodDelete: true, http.MethodGet: false} {
		r := signedRequest(t, method)
		sent, err := through(t.Context(), &transportState{limit: someLimit, form: new(payloadForm), creds: exampleKeys, deleteHeaders: setHeaders{"If-Match": `"e"`}}, r)
		if err != errCause || sent.URL.Query().Has("X-Amz-Expires") != changed || (sent.Header.Get("If-Match") != "") != changed {
			t.Errorf("%s: %v: %v", method, err, sent)
		}
		if r.Header.Get("If-Match") != "" {
			t.Errorf("%s: the caller's request was changed", method)
		}
	}
}

// Cancelling a request without a limit leaves its connection to net/http.
func TestLimitTransportResetsOnlyWithALimit(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for limit, want := range map[engine.Limit]error{{}: errCause, someLimit: context.Canceled} {
		r := signedRequest(t, http.MethodPut)
		r.Body = io.NopCloser(strings.NewReader("body"))
		if _, err := through(ctx, &transportState{limit: limit, form: new(payloadForm), creds: exampleKeys}, r); err != want {
			t.Errorf("%v: %v, want %v", limit, err, want)
		}
	}
}

func TestPassEndsAtTheTransport(t *testing.T) {
	head, _ := http.NewRequest(http.MethodHead, "http://store.invalid/bucket/k", nil)
	sent, _ := through(t.Context(), &transportState{deleteHeaders: setHeaders{"If-Match": "etag"}}, head)
	later, _ := http.NewRequestWithContext(sent.Context(), http.MethodDelete, "http://store.invalid/bucket/other", nil)
	_, _ = LimitTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
		sent = r
		return nil, errCause
	})).RoundTrip(later)
	if sent != later {
		t.Errorf("a later request was changed, and has the headers %v", sent.Header)
	}
}
