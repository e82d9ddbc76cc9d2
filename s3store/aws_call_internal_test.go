package s3store

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// sdkError is the SDK's error for a response.
func sdkError(r http.Response, code, message string) error {
	return &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: &r}, Err: &smithy.GenericAPIError{Code: code, Message: message}}
}

func awsFailure(c *awsCall, err error) error {
	_, err = awsAnswer(c, err)
	return err
}

func awsAnswer(c *awsCall, err error) (answer, error) {
	s := &awsAdapter{bucket: newBucket("b", nil)}
	return s.failLimited(context.Background(), opPut, "k", err, c, "")
}

func TestPortThatWantsTLS(t *testing.T) {
	html, s3XML := http.Header{"Content-Type": {"text/html; charset=utf-8"}}, http.Header{"Content-Type": {"application/xml"}}
	for _, c := range []struct {
		name string
		r    http.Response
		code string
		want bool
	}{
		{"no headers", http.Response{StatusCode: http.StatusBadRequest}, "BadRequest", true},
		{"a page", http.Response{StatusCode: http.StatusBadRequest, Header: html}, "", true},
		{"a page over TLS", http.Response{StatusCode: http.StatusBadRequest, Header: html, TLS: &tls.ConnectionState{}}, "", false},
		{"a store's answer", http.Response{StatusCode: http.StatusBadRequest, Header: s3XML}, "BadRequest", false},
		{"a store's code", http.Response{StatusCode: http.StatusBadRequest}, "InvalidArgument", false},
	} {
		if err := awsFailure(&awsCall{handed: true}, sdkError(c.r, c.code, "")); strings.Contains(err.Error(), "may expect TLS") != c.want {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestMinIODescriptionIsGivenOnce(t *testing.T) {
	for _, message := range []string{"", "The disk is full."} {
		r := http.Response{StatusCode: http.StatusInsufficientStorage, Header: http.Header{"X-Minio-Error-Desc": {`"The disk is full."`}}}
		if err := awsFailure(&awsCall{handed: true}, sdkError(r, "Full", message)); strings.Count(err.Error(), "The disk is full.") != 1 {
			t.Error(err)
		}
	}
}

func TestFailureWithoutAnAnswer(t *testing.T) {
	running, cancelled := func() error { return nil }, func() error { return context.Canceled }
	for _, c := range []struct {
		name string
		f    *awsCall
		err  error
		want []error
	}{
		{"invalid input", &awsCall{ended: running}, smithy.InvalidParamsError{}, []error{engine.ErrRejected}},
		{"not signed", &awsCall{ended: running}, errCause, []error{engine.ErrNotSent, engine.ErrDenied}},
		{"cancelled before it was signed", &awsCall{ended: cancelled}, errCause, []error{engine.ErrNotSent}},
		{"no response", &awsCall{handed: true}, &smithyhttp.ResponseError{Err: errCause}, nil},
	} {
		c.f.home = "us-east-1"
		err := awsFailure(c.f, c.err)
		for _, sentinel := range []error{engine.ErrRejected, engine.ErrNotSent, engine.ErrDenied} {
			if errors.Is(err, sentinel) != slices.Contains(c.want, sentinel) {
				t.Errorf("%s: want %v, got %v", c.name, c.want, err)
			}
		}
	}
}

// The credentials are asked for their source only if the message names it.
func TestSourceOfCredentials(t *testing.T) {
	for _, c := range []struct {
		code  string
		err   error
		asked int
		want  string
	}{
		{"InvalidAccessKeyId", nil, 1, "a file"},
		{"InvalidAccessKeyId", errCause, 1, ""},
		{"Other", nil, 0, ""},
	} {
		asked := 0
		call := &awsCall{handed: true, credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			asked++
			return aws.Credentials{Source: "a file"}, c.err
		})}
		if a, _ := awsAnswer(call, sdkError(http.Response{StatusCode: http.StatusForbidden}, c.code, "")); asked != c.asked || a.source != c.want {
			t.Errorf("%+v: asked %d times, for %q", c, asked, a.source)
		}
	}
	if got := new(awsCall).source(); got != "" {
		t.Errorf("without credentials: %q", got)
	}
}

func TestThrottledWriteSlowsDownOnce(t *testing.T) {
	slowed := 0
	awsFailure(&awsCall{handed: true, requestTracker: requestTracker{slowDown: func() { slowed++ }}}, sdkError(http.Response{StatusCode: http.StatusServiceUnavailable}, "SlowDown", ""))
	if slowed != 1 {
		t.Errorf("slowed down %d times", slowed)
	}
}

func TestOnlyTransfersGetTheirOwnHTTPClient(t *testing.T) {
	named := func(name string) s3.HTTPClient {
		return smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) { return nil, errors.New(name) })
	}
	s := &awsAdapter{forMany: new(func() s3.HTTPClient { return named("many") })}
	used := func(ctx context.Context, _, _ int) string {
		o := s3.Options{HTTPClient: named("the caller's")}
		s.newCall(ctx).options(&o)
		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		_, err := o.HTTPClient.Do(r)
		return err.Error()
	}
	if used(t.Context(), 0, 0) != "the caller's" {
		t.Error("a single request does not use the caller's client")
	}
	for got := range pool.Run(t.Context(), 1, func(yield func(int, error) bool) { yield(0, nil) }, func() bool { return true }, used) {
		if got != "many" {
			t.Error("a transfer uses the caller's client")
		}
	}
}

// Other schemes stay, so that a request that they sign is refused for that reason.
func TestLimitReplacesOnlyVersion4(t *testing.T) {
	ids := func(o s3.Options) (all []string) {
		for _, s := range o.AuthSchemes {
			all = append(all, s.SchemeID())
		}
		return all
	}
	o := s3.New(s3.Options{}).Options()
	o.Credentials = aws.AnonymousCredentials{}
	want := ids(o)
	if limitTo(someLimit, new(payloadForm), &o); !slices.Equal(ids(o), want) || o.Credentials != (aws.AnonymousCredentials{}) {
		t.Errorf("schemes %v, want %v; credentials %T", ids(o), want, o.Credentials)
	}
}

// A closeNoter is a request's body.
type closeNoter struct {
	io.Reader
	closed bool
}

func (c *closeNoter) Close() error { c.closed = true; return nil }

// signedRequest is a request that an SDK has signed with exampleKeys.
func signedRequest(t *testing.T, method string) *http.Request {
	r := exampleRequest(t, method, "https://127.0.0.1:0/b/k", nil)
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+exampleKeys.AccessKeyID+"/20130524/us-east-1/s3/aws4_request")
	r.Header.Set(payloadHeader, unsignedPayload)
	return r
}

func TestLimitClientWithoutCredentials(t *testing.T) {
	failing := pinned(aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return aws.Credentials{}, errCause }))
	body := &closeNoter{}
	for _, b := range []io.ReadCloser{nil, body} {
		r := signedRequest(t, http.MethodPut)
		r.Body = b
		if _, err := (limitClient{creds: failing, limit: someLimit}).Do(r); !errors.Is(err, errCause) {
			t.Error(err)
		}
	}
	if !body.closed {
		t.Error("the body was not closed")
	}
}

func TestLimitClientKeepsItsQueryOutOfErrors(t *testing.T) {
	_, err := limitClient{
		next: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			return nil, &url.Error{Op: "Put", URL: r.URL.String(), Err: errCause}
		}),
		creds: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return exampleKeys, nil }),
		limit: someLimit,
		form:  new(payloadForm),
	}.Do(signedRequest(t, http.MethodPut))
	if want := `Put "https://127.0.0.1:0/b/k": the cause`; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// A caller's middleware may write to the map of headers directly.
func TestHeadersAreSignedInAnyCase(t *testing.T) {
	if !mustBeSigned("if-match") || !mustBeSigned("x-amz-meta-a") || mustBeSigned("user-agent") {
		t.Error("the case of a header's name decides whether it is signed")
	}
}

func TestScopeEndsAtTheComma(t *testing.T) {
	key, region, err := parseAuthorization("AWS4-HMAC-SHA256 Credential=a/b/20130524/eu/s3/aws4_request, Signature=c/d")
	if key != "a/b" || region != "eu" || err != nil {
		t.Errorf("%q, %q, %v", key, region, err)
	}
}
