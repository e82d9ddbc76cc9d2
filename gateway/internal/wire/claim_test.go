package wire

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// The signature parameters are checked before the signature, and the response says what is
// wrong with them.
func TestClaimRefused(t *testing.T) {
	const (
		malformed  = "AuthorizationHeaderMalformed: "
		parameters = "AuthorizationQueryParametersError: "
	)
	// instead replaces a part of the Authorization header.
	instead := func(old, new string) func(*http.Request) {
		return func(r *http.Request) {
			was := r.Header.Get("Authorization")
			if !strings.Contains(was, old) {
				t.Fatalf("no %q in %q", old, was)
			}
			r.Header.Set("Authorization", strings.Replace(was, old, new, 1))
		}
	}
	inQuery := func(old, new string) func(*http.Request) {
		return func(r *http.Request) {
			*r = *presigned(t, http.MethodGet, nil, "60", now)
			if !strings.Contains(r.URL.RawQuery, old) {
				t.Fatalf("no %q in %q", old, r.URL.RawQuery)
			}
			r.URL.RawQuery = strings.Replace(r.URL.RawQuery, old, new, 1)
		}
	}
	query := func(text string) func(*http.Request) { return func(r *http.Request) { r.URL.RawQuery = text } }
	twice := func(header string) func(*http.Request) {
		return func(r *http.Request) { r.Header[header] = []string{"x", "x"} }
	}
	for name, tt := range map[string]struct {
		change func(*http.Request)
		says   string
		status int
	}{
		"a query that is none":       {query("%zz"), "InvalidURI: the query", 400},
		"an algorithm in the query":  {query("X-Amz-Algorithm=x"), "InvalidArgument: ", 400},
		"a credential in the query":  {query("X-Amz-Credential=x"), "InvalidArgument: ", 400},
		"version 2, signature only":  {query("Signature=x"), "InvalidRequest: s3fence supports Signature Version 4", 400},
		"version 2, key only":        {query("AWSAccessKeyId=x"), "InvalidRequest: s3fence supports Signature Version 4", 400},
		"no algorithm":               {instead(algorithm+" ", ""), malformed + "the Authorization header is not", 400},
		"an unknown field":           {instead("Signature=", "Seal=x, Signature="), malformed + "the Authorization header is not", 400},
		"a field without a value":    {instead("Signature=", "Signature, Signature="), malformed + "the Authorization header is not", 400},
		"a short credential":         {instead("/us-east-1/s3/", "/"), malformed + "the credential is not of the form", 400},
		"another end":                {instead("aws4_request", "aws5_request"), malformed + "the credential is not of the form", 400},
		"another day":                {instead("/20260304/", "/20260305/"), malformed + "the credential date does not match", 400},
		"another service":            {instead("/s3/", "/sts/"), malformed + "the credential is not for the service s3", 400},
		"a short signature":          {instead("Signature=", "Signature=,Signature=0"), malformed + "the signature is not complete", 400},
		"headers in another order":   {instead("host;", "x-amz-date;host;"), malformed + "the signature is not complete", 400},
		"no host":                    {instead("host;", ""), malformed + "the signature is not complete", 400},
		"two dates":                  {twice(dateHeader), "AccessDenied: the header x-amz-date must appear exactly once", 403},
		"no date":                    {func(r *http.Request) { r.Header.Set(dateHeader, "today") }, "AccessDenied: the date of the request", 403},
		"a header that is missing":   {instead("x-amz-content-sha256;", "user-agent;x-amz-content-sha256;"), "SignatureDoesNotMatch: the signed header user-agent is missing", 403},
		"a header in upper case":     {instead("SignedHeaders=", "SignedHeaders=Accept;"), malformed + "the names of signed headers", 400},
		"no digest, and none signed": {func(r *http.Request) { instead("x-amz-content-sha256;", "")(r); r.Header.Del(contentHeader) }, "InvalidRequest: the header x-amz-content-sha256 is missing", 400},
		"two digests":                {twice(contentHeader), "InvalidRequest: the header x-amz-content-sha256 appears 2 times", 400},
		"two lengths":                {twice("Content-Length"), "InvalidRequest: the header content-length appears 2 times", 400},
		"two MD5s":                   {twice("Content-Md5"), "InvalidRequest: the header content-md5 appears 2 times", 400},
		"two checksums": {func(r *http.Request) {
			instead("x-amz-content-sha256;", "x-amz-checksum-crc32;x-amz-content-sha256;")(r)
			twice("X-Amz-Checksum-Crc32")(r)
		}, "InvalidRequest: the header x-amz-checksum-crc32 appears 2 times", 400},
		"another algorithm in a URL": {inQuery(algorithm, "AWS4-ECDSA-P256-SHA256"), parameters + "the algorithm is not", 400},
		"a credential in a URL":      {inQuery("%2Faws4_request", ""), malformed + "the credential is not of the form", 400},
		"a date in a URL":            {inQuery("X-Amz-Date=2026", "X-Amz-Date=in2026"), "AccessDenied: the date of the request", 403},
	} {
		r := signed(t, "hello", sha("hello"), nil, now)
		tt.change(r)
		_, err := read(r, now)
		var e *Error
		if !errors.As(err, &e) || !strings.HasPrefix(e.Error(), tt.says) || e.Status != tt.status {
			t.Errorf("%s: %+v, want %d %s", name, err, tt.status, tt.says)
		}
	}
}

// presigned is a request whose signature is in its URL. Its headers are signed as headers.
func presigned(t *testing.T, method string, header http.Header, expires string, at time.Time) *http.Request {
	t.Helper()
	r := httptest.NewRequest(method, "http://127.0.0.1:9000/b/k?X-Amz-Expires="+expires, nil)
	r.Header = header.Clone()
	if r.Header == nil {
		r.Header = make(http.Header)
	}
	payload := unsignedPayload
	if sum := header.Get(contentHeader); sum != "" {
		payload = sum
	}
	creds := aws.Credentials{AccessKeyID: testKey.Access, SecretAccessKey: testKey.Secret}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping, o.DisableHeaderHoisting = true, true })
	uri, headers, err := signer.PresignHTTP(context.Background(), creds, r, payload, "s3", "us-east-1", at)
	if err != nil {
		t.Fatal(err)
	}
	r = httptest.NewRequest(method, uri, strings.NewReader("hello"))
	r.Header = headers
	return r
}

// The limits themselves are allowed, and a second more is not.
func TestTimes(t *testing.T) {
	for name, tt := range map[string]struct {
		r    *http.Request
		code string
	}{
		"15 minutes old":             {signed(t, "hello", sha("hello"), nil, now.Add(-15*time.Minute)), ""},
		"a second older":             {signed(t, "hello", sha("hello"), nil, now.Add(-15*time.Minute-time.Second)), "RequestTimeTooSkewed"},
		"15 minutes early":           {signed(t, "hello", sha("hello"), nil, now.Add(15*time.Minute)), ""},
		"a second earlier":           {signed(t, "hello", sha("hello"), nil, now.Add(15*time.Minute+time.Second)), "RequestTimeTooSkewed"},
		"URL, 15 minutes early":      {presigned(t, "PUT", nil, "60", now.Add(15*time.Minute)), ""},
		"URL, a second earlier":      {presigned(t, "PUT", nil, "60", now.Add(15*time.Minute+time.Second)), "AccessDenied"},
		"URL for a second":           {presigned(t, "PUT", nil, "1", now), ""},
		"URL for a week, at its end": {presigned(t, "PUT", nil, "604800", now.Add(-7*24*time.Hour)), ""},
	} {
		if _, err := read(tt.r, now); code(err) != tt.code {
			t.Errorf("%s: %v, want %q", name, err, tt.code)
		}
	}
}

// A presigned request's headers are checked like any others, including the body digest.
func TestPresignedHeaders(t *testing.T) {
	header := http.Header{"X-Amz-Meta-A": {"1"}, "X-Amz-Content-Sha256": {sha("hello")}}
	summed := header.Clone()
	summed.Set("X-Amz-Checksum-Crc32", "NhCmhg==")
	if text, err := read(presigned(t, "PUT", summed, "60", now), now); text != "hello" || err != nil {
		t.Errorf("%q, %v", text, err)
	}
	r := presigned(t, "PUT", header, "60", now)
	r.Body = http.NoBody
	r.ContentLength = 0
	if _, err := read(r, now); code(err) != "XAmzContentSHA256Mismatch" {
		t.Errorf("with another body: %v", err)
	}
	r = presigned(t, "PUT", header, "60", now)
	r.Header.Set("X-Amz-Meta-A", "2")
	if _, err := read(r, now); code(err) != "SignatureDoesNotMatch" {
		t.Errorf("with another header: %v", err)
	}
}

func TestPresignedSession(t *testing.T) {
	key := Key{"AKIASESSION", "secret", "token/of=session"}
	at, last := serve(t, key)
	for session, want := range map[string]string{key.Session: "", "other": "InvalidToken", "": "InvalidToken"} {
		c := s3.NewPresignClient(client(at, Key{key.Access, key.Secret, session}))
		p, err := c.PresignGetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("b"), Key: aws.String("k")})
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.Get(p.URL)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if _, err := last(); code(err) != want {
			t.Errorf("session %q: %v, want %q", session, err, want)
		}
	}
}

// The result of verification says who signed, and how.
func TestSigned(t *testing.T) {
	v := &Verifier{Keys: []Key{testKey}, Now: func() time.Time { return now }}
	for want, r := range map[bool]*http.Request{
		false: signed(t, "hello", sha("hello"), nil, now),
		true:  presigned(t, "PUT", nil, "60", now),
	} {
		s, err := v.Verify(r)
		if err != nil {
			t.Fatal(err)
		}
		if s.Access != testKey.Access || s.Presigned != want {
			t.Errorf("%+v, want presigned %v", s, want)
		}
	}
}
