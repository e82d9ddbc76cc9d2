package s3store_test

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// Changes of tags and ACLs are made within their limit, and refused after it.
func TestForwardWithin(t *testing.T) {
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	bucket := newBucket(t, c, false)
	s, f := s3store.NewAWSAdapter(c, bucket, nil), s3store.NewForwarder(c, bucket, nil)
	res, err := s.Put(t.Context(), "a b+é", engine.PutRequest{Condition: engine.IfAbsent(), Tags: map[string]string{"n": "0"}})
	if err != nil {
		t.Fatal(err)
	}
	now, late := engine.Limit{From: res.Date.Add(-5 * time.Second), For: time.Hour}, engine.Limit{From: res.Date.Add(-time.Hour), For: time.Minute}
	const tags = `<Tagging><TagSet><Tag><Key>n</Key><Value>1</Value></Tag></TagSet></Tagging>`
	for _, step := range []struct {
		method, query, body string
		limit               engine.Limit
		want                error
		tag                 string
	}{
		{"PUT", "tagging", tags, late, engine.ErrExpired, "0"},
		{"DELETE", "tagging", "", late, engine.ErrExpired, "0"},
		{"PUT", "acl", "", late, engine.ErrExpired, "0"},
		{"PUT", "tagging", tags, engine.Limit{}, engine.ErrRejected, "0"},
		{"PUT", "tagging", tags, now, nil, "1"},
		{"PUT", "acl", "", now, nil, "1"},
		{"DELETE", "tagging", "", now, nil, ""},
	} {
		r := httptest.NewRequestWithContext(t.Context(), step.method, "/a%20b+é?"+step.query, strings.NewReader(step.body))
		sum := md5.Sum([]byte(step.body))
		r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
		if step.query == "acl" {
			r.Header.Set("X-Amz-Acl", "private")
		}
		resp, err := f.Within(r, step.limit)
		if !errors.Is(err, step.want) {
			t.Fatalf("%+v: %v", step, err)
		}
		if step.want == engine.ErrExpired {
			if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusForbidden || !strings.Contains(string(body), "expired") {
				t.Errorf("%+v: %d %s", step, resp.StatusCode, body)
			}
		}
		if got, err := s.Tags(t.Context(), "a b+é", ""); err != nil || got["n"] != step.tag {
			t.Errorf("%+v: tags %v, %v", step, got, err)
		}
	}
}

// A delete carries its condition under the signature, and a write its ACL.
func TestDeleteAndACLOnTheWire(t *testing.T) {
	for _, sdk := range sdks {
		server := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch w.Header().Set("ETag", `"e"`); r.Method {
			case http.MethodDelete:
				xmlError(w, r, http.StatusPreconditionFailed, "PreconditionFailed", "")
			case http.MethodPost:
				io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
			}
		})
		s, h := sdk.open(client{url: server.URL}, t), engine.Headers{ACL: "bucket-owner-full-control"}
		_, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{ETag: `"e"`, Limit: engine.Limit{From: time.Now().Truncate(time.Second), For: time.Minute}})
		only(t, sdk.name, err, engine.ErrPreconditionFailed)
		if r := server.one(t); r.Header.Get("If-Match") != `"e"` || !strings.Contains(r.URL.Query().Get("X-Amz-SignedHeaders"), "if-match") {
			t.Errorf("%s: %v %v", sdk.name, r.URL, r.Header)
		}
		_, err = s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Headers: h})
		_, err2 := s.CreateUpload(t.Context(), "k", engine.UploadRequest{Headers: h})
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		for _, r := range server.requests()[1:] {
			if r.Header.Get("X-Amz-Acl") != h.ACL {
				t.Errorf("%s: %s has no ACL", sdk.name, r.Method)
			}
		}
	}
}

// forwarder returns a Forwarder whose requests all go to store, whatever their host.
func forwarder(store *scripted, bucket string, opts *s3store.Options, change ...func(*s3.Options)) *s3store.Forwarder {
	o := scriptedClient(store).Options()
	o.HTTPClient = smithyhttp.ClientDoFunc(store.RoundTrip)
	return s3store.NewForwarder(s3.New(o, change...), bucket, opts)
}

func retag(t *testing.T) *http.Request {
	return httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/a%20b+c?tagging", strings.NewReader("tags"))
}

func TestForwardedRequest(t *testing.T) {
	for opts, want := range map[s3store.Options]string{
		{}: "X-Amz-Meta-A",
		{ExpectedBucketOwner: "1", RequestPayer: true}: "X-Amz-Expected-Bucket-Owner X-Amz-Meta-A X-Amz-Request-Payer",
	} {
		store, r := script(stored), retag(t)
		r.URL.RawQuery = "a=b#c"
		r.Header.Set("X-Amz-Meta-A", "one\ttwo")
		if _, err := forwarder(store, "bucket", &opts).RoundTrip(r); err != nil || store.methods() != "PUT" {
			t.Fatalf("%v after %q", err, store.methods())
		}
		sent, sum := store.requests[0], sha256.Sum256([]byte("tags"))
		payload := hex.EncodeToString(sum[:])
		if sent.URL.String() != secureURL+"/bucket/a%20b%2Bc?a=b%23c" || acted(sent) != want || sent.Header.Get("X-Amz-Meta-A") != "one two" ||
			sent.Header.Get("Accept-Encoding") != "identity" || sent.Header.Get("X-Amz-Content-Sha256") != payload {
			t.Errorf("sent %s with %v", sent.URL, sent.Header)
		}
		// S3 escapes the path once, where other services do so twice.
		again := sent.Clone(t.Context())
		again.Header.Del("Accept-Encoding") // a proxy may change it
		at, _ := time.Parse("20060102T150405Z", sent.Header.Get("X-Amz-Date"))
		err := v4.NewSigner().SignHTTP(t.Context(), aws.Credentials{AccessKeyID: "AKIATEST", SecretAccessKey: secret}, again, payload, "s3", "us-east-1", at,
			func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
		if got, want := sent.Header.Get("Authorization"), again.Header.Get("Authorization"); got != want || err != nil {
			t.Errorf("signed with\n%s, want\n%s (%v)", got, want, err)
		}
	}
}

func TestForwardsAnonymouslyWithoutABody(t *testing.T) {
	store, r := script(stored), retag(t)
	r.Body = nil
	cached := aws.NewCredentialsCache(aws.AnonymousCredentials{})
	_, err := forwarder(store, "bucket", nil, func(o *s3.Options) { o.Credentials = cached }).RoundTrip(r)
	if err != nil || store.requests[0].Header.Get("Authorization") != "" {
		t.Errorf("%v: %v", err, store.requests)
	}
}

func TestForwardsToTheClientsEndpoint(t *testing.T) {
	const elsewhere = "arn:aws:s3:eu-west-1:111122223333:accesspoint/name"
	for _, c := range []struct {
		bucket string
		change func(*s3.Options)
		want   string // "" if it is refused
	}{
		{"bucket", func(*s3.Options) {}, "bucket.s3.us-east-1.amazonaws.com"},
		{"bucket", func(o *s3.Options) { o.UsePathStyle = true }, "s3.us-east-1.amazonaws.com"},
		{"bucket", func(o *s3.Options) { o.UseAccelerate = true }, "bucket.s3-accelerate.amazonaws.com"},
		{"bucket", func(o *s3.Options) { o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled }, "bucket.s3-fips.us-east-1.amazonaws.com"},
		{"bucket", func(o *s3.Options) { o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled }, "bucket.s3.dualstack.us-east-1.amazonaws.com"},
		{elsewhere, func(*s3.Options) {}, ""},
	} {
		store, got := script(stored), ""
		_, err := forwarder(store, c.bucket, nil, func(o *s3.Options) { o.BaseEndpoint, o.UsePathStyle = nil, false }, c.change).RoundTrip(retag(t))
		for _, r := range store.requests {
			got = r.URL.Host
		}
		if got != c.want || errors.Is(err, engine.ErrNotSent) != (c.want == "") {
			t.Errorf("sent to %q, want %q: %v", got, c.want, err)
		}
	}
}

func TestChangeIsNotSent(t *testing.T) {
	failing := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return aws.Credentials{}, errNoCreds })
	for _, c := range []struct {
		name   string
		limit  engine.Limit
		change func(*http.Request, *s3.Options)
		want   error
		says   string
	}{
		{"no limit", engine.Limit{}, func(*http.Request, *s3.Options) {}, engine.ErrRejected, "no limit"},
		{"an unreadable body", longAgo, func(r *http.Request, _ *s3.Options) { r.Body = io.NopCloser(iotest.ErrReader(errDisk)) }, engine.ErrNotSent, "read the body"},
		{"a bad method", longAgo, func(r *http.Request, _ *s3.Options) { r.Method = "A B" }, engine.ErrNotSent, "invalid method"},
		{"no credentials", longAgo, func(_ *http.Request, o *s3.Options) { o.Credentials = failing }, engine.ErrNotSent, "no credentials"},
	} {
		store, r := script(stored), retag(t)
		_, err := forwarder(store, "bucket", nil, func(o *s3.Options) { c.change(r, o) }).Within(r, c.limit)
		only(t, c.name, err, c.want)
		if contains(t, err, c.says); len(store.requests) > 0 {
			t.Errorf("%s: sent %s", c.name, store.methods())
		}
	}
}

// A whole response is passed on, without the signature that it may quote.
func TestAnswersToAChange(t *testing.T) {
	expired := reply{status: 403, code: "AccessDenied", message: "Request has expired: X-Amz-Signature=0123456789 ", header: map[string]string{"Content-Length": "99"}}
	for _, c := range []struct {
		name  string
		reply reply
		want  error // nil is unknown
		body  string
	}{
		{"expired", expired, engine.ErrExpired, "<Error><Code>AccessDenied</Code><Message>Request has expired: X-Amz-Signature=xxxxx </Message></Error>"},
		{"a fault", reply{status: 500, code: "InternalError"}, nil, "<Error><Code>InternalError</Code><Message></Message></Error>"},
		{"no connection", reply{err: &net.OpError{Op: "dial", Err: errors.New("refused")}}, engine.ErrNotSent, ""},
		{"no response", reply{err: io.EOF}, nil, ""},
		{"half a response", reply{cut: true}, nil, ""},
	} {
		store, r := script(c.reply), retag(t)
		resp, err := forwarder(store, "bucket", nil).Within(r, longAgo)
		if only(t, c.name, err, c.want); (resp != nil) != (c.body != "") || store.open > 0 {
			t.Fatalf("%s: %v, with %d bodies open", c.name, resp, store.open)
		}
		if resp == nil {
			continue
		}
		body, _ := io.ReadAll(resp.Body)
		if string(body) != c.body || resp.ContentLength != int64(len(body)) || resp.Header.Get("Content-Length") != "" || resp.Request != r {
			t.Errorf("%s: %+v with %s", c.name, resp, body)
		}
	}
}

func TestDeniedChangeNamesTheExpectedOwner(t *testing.T) {
	f := forwarder(script(denial), "bucket", &s3store.Options{ExpectedBucketOwner: "1"})
	_, err := f.Within(retag(t), longAgo)
	contains(t, err, "does not belong to account 1")
}

func TestLookupFailsTwiceForAChange(t *testing.T) {
	f := forwarder(script(reply{err: &net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}}), "bucket", nil)
	for _, final := range []bool{false, true} {
		if _, err := f.Within(retag(t), longAgo); errors.Is(err, engine.ErrUnreachable) != final {
			t.Errorf("final %t: %v", final, err)
		}
	}
}

// A bucket has one owner, so of two different expectations one must fail.
func TestForwardWithAnotherOwner(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer store.Close()
	c := s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: &store.URL, UsePathStyle: true})
	f := s3store.NewForwarder(c, "bucket", &s3store.Options{ExpectedBucketOwner: "111111111111"})
	for owner, want := range map[string]error{"111111111111": nil, "222222222222": engine.ErrDenied} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodHead, "/k", nil)
		r.Header.Set("X-Amz-Expected-Bucket-Owner", owner)
		if _, err := f.RoundTrip(r); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", owner, err, want)
		}
	}
}

// A request goes where the SDK's older resolver says, and is signed for its region.
//
//nolint:staticcheck // deprecated, and still in use
func TestForwardsByTheOlderResolver(t *testing.T) {
	for name, tt := range map[string]struct {
		at           aws.Endpoint
		err          error
		path         bool
		want, region string
	}{
		"path style":     {at: aws.Endpoint{URL: "http://old.test:9000"}, path: true, want: "http://old.test:9000/bucket/", region: "us-east-1"},
		"immutable host": {at: aws.Endpoint{URL: "http://old.test/s3", HostnameImmutable: true, SigningRegion: "home"}, want: "http://old.test/s3/bucket/", region: "home"},
		"bucket in host": {at: aws.Endpoint{URL: "https://old.test"}, want: "https://bucket.old.test/", region: "us-east-1"},
		"it passes":      {err: &aws.EndpointNotFoundError{}, path: true, want: secureURL + "/bucket/", region: "us-east-1"},
		"it fails":       {err: errors.New("no store today")},
	} {
		store := script(stored)
		_, err := forwarder(store, "bucket", nil, func(o *s3.Options) {
			o.UsePathStyle = tt.path
			o.EndpointResolver = s3.EndpointResolverFunc(func(string, s3.EndpointResolverOptions) (aws.Endpoint, error) { return tt.at, tt.err })
		}).RoundTrip(retag(t))
		if tt.want == "" {
			if !errors.Is(err, engine.ErrNotSent) || !errors.Is(err, tt.err) || len(store.requests) > 0 {
				t.Errorf("%s: %v after %q", name, err, store.methods())
			}
			continue
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		sent := store.requests[0]
		if sent.URL.String() != tt.want+"a%20b%2Bc?tagging=" || !strings.Contains(sent.Header.Get("Authorization"), "/"+tt.region+"/s3/") {
			t.Errorf("%s: sent %s with %s", name, sent.URL, sent.Header.Get("Authorization"))
		}
	}
}

// A forwarded read is signed again for the store's clock, and later reads are signed for it at once.
func TestForwarderCorrectsClockSkew(t *testing.T) {
	skewed := reply{status: http.StatusForbidden, code: "RequestTimeTooSkewed"}
	mute := reply{status: http.StatusForbidden}
	for name, c := range map[string]struct {
		method, body string
		replies      []reply
		disabled     bool
		// clocks has, for each request of two calls, s if it is signed for the store's clock and l for the local one.
		clocks string
	}{
		"get":                       {method: "GET", replies: []reply{skewed, stored}, clocks: "lss"},
		"head":                      {method: "HEAD", replies: []reply{mute, stored}, clocks: "lss"},
		"a missing key":             {method: "GET", replies: []reply{skewed, noKey}, clocks: "lss"},
		"turned off":                {method: "GET", replies: []reply{skewed}, disabled: true, clocks: "ll"},
		"a body":                    {method: "PUT", body: "tags", replies: []reply{skewed}, clocks: "ll"},
		"a denial":                  {method: "GET", replies: []reply{denial}, clocks: "ll"},
		"only a proxy's Date wrong": {method: "HEAD", replies: []reply{mute, mute, stored}, clocks: "lsl"},
	} {
		store := script(c.replies...)
		f := forwarder(store, "bucket", nil, func(o *s3.Options) { o.DisableClockSkewCorrection = c.disabled })
		for range 2 {
			resp, err := f.RoundTrip(httptest.NewRequestWithContext(t.Context(), c.method, "/k", strings.NewReader(c.body)))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
		}
		clocks := ""
		for _, r := range store.requests {
			clocks += map[bool]string{true: "s", false: "l"}[strings.HasPrefix(r.Header.Get("X-Amz-Date"), scriptedDate.Format("20060102"))]
		}
		if clocks != c.clocks || store.open != 0 {
			t.Errorf("%s: signed for the clocks %s, want %s; %d bodies are open", name, clocks, c.clocks, store.open)
		}
	}
}
