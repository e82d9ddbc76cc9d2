package gateway

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// A handlerFixture is a Gateway to the embedded bucket "data", with a scope for own/ and another
// for second/. Each has an object "old".
type handlerFixture struct {
	*Gateway
	t *testing.T
	// event is that of the last request.
	event Event
}

// withHandlerFixture runs test in fake time.
func withHandlerFixture(t *testing.T, test func(g *handlerFixture)) {
	synctest.Test(t, func(t *testing.T) {
		g := &handlerFixture{t: t}
		l, err := localstack.Open(t.TempDir(), nil)
		g.is(err, nil)
		defer l.Close()
		defer synctest.Wait() // Release does not wait for a reading of the fence, which a closed store would keep retrying
		gd := engine.New(front.Unseal(l.Store("data")), nil)
		defer gd.Release(t.Context())
		o := Options{Buckets: map[string]Bucket{"data": {Guard: gd}}, Keys: []Key{NewKey()}, Observe: func(e Event) { g.event = e }}
		for _, name := range []string{"own", "second"} {
			_, err = gd.MakeExclusive(t.Context(), name, engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Owns: []string{"s3://data/" + name + "/"}})
			g.is(err, nil)
			s, err := gd.ResumeSession(t.Context(), tokenOf(name, 1), nil)
			g.is(err, nil)
			_, err = s.Put(t.Context(), name+"/old", engine.Bytes(nil), nil)
			g.is(err, nil)
			o.Scopes = append(o.Scopes, Scope{"data", name + "/", s})
		}
		g.Gateway, err = New(o)
		g.is(err, nil)
		test(g)
	})
}

// tokenOf returns a token of one of the fixture's scopes.
func tokenOf(scope string, number int64) engine.Token {
	tok, _ := engine.NewToken(engine.IssuerID{1}, scope, number)
	tok, _ = tok.Exclusive("s3://data/")
	return tok
}

func (g *handlerFixture) is(err, want error) {
	g.t.Helper()
	if !errors.Is(err, want) {
		g.t.Fatalf("got %v, want %v", err, want)
	}
}

// putRequest returns a PutObject with these names and values of headers.
func putRequest(headers ...string) *request {
	req := &request{Request: httptest.NewRequest(http.MethodPut, "/", nil), bucket: "data", op: &operation{name: "PutObject"}}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	return req
}

// request returns a PutObject for the fixture's bucket.
func (g *handlerFixture) request(headers ...string) *request {
	req := putRequest(headers...)
	req.backend = newBackend(g.o.Buckets["data"])
	return req
}

// beginUpload begins an upload, and returns its id.
func (g *handlerFixture) beginUpload(key string, headers ...string) string {
	g.t.Helper()
	var doc xmlUpload
	g.is(xml.Unmarshal(g.expect("200", "POST /data/"+strings.ReplaceAll(key, "&", "%26")+"?uploads", "", headers...).Body.Bytes(), &doc), nil)
	if doc.Bucket != "data" || doc.Key != key {
		g.t.Errorf("began %+v", doc)
	}
	return doc.UploadID
}

// onePartUpload begins an upload and sends a part. It returns the upload's address and its list of parts.
func (g *handlerFixture) onePartUpload(key string, headers ...string) (upload, list string) {
	g.t.Helper()
	upload = "/data/" + key + "?uploadId=" + g.beginUpload(key, headers...)
	return upload, listOfParts(g.expect("200", "PUT "+upload+"&partNumber=1", "part").Header().Get("ETag"), 1)
}

func listOfParts(etag string, numbers ...int) string {
	var parts strings.Builder
	for _, n := range numbers {
		fmt.Fprintf(&parts, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", n, etag)
	}
	return "<CompleteMultipartUpload>" + parts.String() + "</CompleteMultipartUpload>"
}

func (g *handlerFixture) forwardTo(store http.RoundTripper) {
	g.o.Buckets["data"] = Bucket{Guard: g.o.Buckets["data"].Guard, Forward: store}
}

// put sends a PUT with the body "doc". It returns the status, and the store's body or else the Gateway's code.
func (g *handlerFixture) put(path string, headers ...string) string {
	r, w := httptest.NewRequest(http.MethodPut, "http://localhost/data"+path, strings.NewReader("doc")), httptest.NewRecorder()
	r.Header = putRequest(append(headers, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD", "Content-Length", "3")...).Header
	key := aws.Credentials{AccessKeyID: g.o.Keys[0].Access, SecretAccessKey: g.o.Keys[0].Secret}
	g.is(v4.NewSigner().SignHTTP(g.t.Context(), key, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now(), func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }), nil)
	if g.ServeHTTP(w, r); strings.HasPrefix(w.Body.String(), "<?xml") {
		return fmt.Sprint(w.Code, " ", g.event.Code)
	}
	return fmt.Sprint(w.Code, " ", w.Body)
}

// A cannedStore gives the same answer to every request that is forwarded to it.
type cannedStore struct {
	status int
	header http.Header
	body   string
	length int64
	// err replaces the answer, and cut follows its body.
	err, cut error

	got []*http.Request
	// open counts the answers that were not closed.
	open int
}

func (g *handlerFixture) storeAnswers(status int, body string, headers ...string) *cannedStore {
	s := &cannedStore{status: status, header: putRequest(headers...).Header, body: body, length: -1, cut: io.EOF}
	g.forwardTo(s)
	return s
}

func (s *cannedStore) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.got = append(s.got, r); s.err != nil {
		return nil, s.err
	}
	s.open++
	return &http.Response{StatusCode: s.status, Header: s.header, ContentLength: s.length, Body: struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(s.body), iotest.ErrReader(s.cut)), s}}, nil
}

func (s *cannedStore) Close() error { s.open--; return nil }

// requestOf returns a request such as "GET /data/k", with these names and values of headers.
func requestOf(line, body string, headers ...string) *request {
	method, target, _ := strings.Cut(line, " ")
	req := &request{Request: httptest.NewRequest(method, "http://localhost"+target, strings.NewReader(body)), op: &operation{}}
	req.Header = putRequest(headers...).Header
	return req
}

// sign signs a request with the Gateway's key.
func (g *handlerFixture) sign(req *request) *http.Request {
	req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	if req.ContentLength > 0 {
		req.Header.Set("Content-Length", fmt.Sprint(req.ContentLength))
	}
	key := aws.Credentials{AccessKeyID: g.o.Keys[0].Access, SecretAccessKey: g.o.Keys[0].Secret}
	g.is(v4.NewSigner().SignHTTP(g.t.Context(), key, req.Request, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now(), func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }), nil)
	return req.Request
}

// expect serves a request, and compares its status and error code with want, such as "404 NoSuchKey".
func (g *handlerFixture) expect(want, line, body string, headers ...string) *httptest.ResponseRecorder {
	g.t.Helper()
	req, w := requestOf(line, body, headers...), httptest.NewRecorder()
	g.ServeHTTP(w, g.sign(req))
	if got := strings.TrimSpace(fmt.Sprint(w.Code, " ", g.event.Code)); got != want || g.event.Status != w.Code {
		g.t.Errorf("%.80s %q: %s, want %s: %s", line, headers, got, want, w.Body)
	}
	return w
}
