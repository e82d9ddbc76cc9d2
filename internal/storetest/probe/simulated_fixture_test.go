package probe

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// A defect is a way in which a simulated store is unsafe.
type defect string

const (
	safe                  defect = "safe"
	waitsForever          defect = "waits for a stalled body"
	presignedIgnores      defect = "a presigned PUT ignores If-Match"
	presignedUnverified   defect = "signatures are not verified"
	lateAccepted          defect = "an expired request is accepted for 20 s"
	lateCreates           defect = "an expired create is accepted"
	lateDeletes           defect = "an expired delete is accepted"
	createsNotAtomic      defect = "If-None-Match is not atomic"
	replacesNotAtomic     defect = "If-Match is not atomic"
	decidesBeforeBody     defect = "a condition is checked only before the body"
	ifMatchCreates        defect = "If-Match creates a missing object"
	staleReads            defect = "reads are out of date"
	tornHeads             defect = "HEAD has the previous metadata during a write"
	keysArePaths          defect = "keys are paths"
	completionCreates     defect = "a completion ignores If-None-Match"
	completionReplaces    defect = "a completion ignores If-Match"
	completionNotAtomic   defect = "a completion is not atomic"
	completionLosesRecord defect = "a completion loses the metadata"
	copySourceIgnored     defect = "a copied part ignores its source's ETag"
	kmsRepeats            defect = "KMS ETags repeat"
	deleteIgnores         defect = "a delete ignores If-Match"

	// A single request shows each of these.
	completionIfMatchCreates   defect = "a completion with If-Match creates a missing object"
	completionIgnoresETag      defect = "a completion with If-Match replaces any object"
	presignedCompletionIgnores defect = "a presigned completion ignores If-None-Match"
	refusedCreates             defect = "an expired PUT is rejected, but creates its object"
)

// A simulated store is the HTTP client of an unversioned S3 bucket in memory, for the fake clock.
type simulated struct {
	defect defect
	// fault, unless nil, handles each request. It may pass the request on to serve.
	fault func(r *http.Request, serve handler) (*http.Response, error)

	mu      sync.Mutex
	objects map[string]*simulatedObject
	uploads map[string]*simulatedObject
	serial  int
}

type handler func(*http.Request) (*http.Response, error)

type simulatedObject struct {
	body     []byte
	header   http.Header
	at       time.Time
	previous *simulatedObject
}

const (
	roundTrip   = time.Millisecond
	idleTimeout = 30 * time.Second
)

var errReset = errors.New("connection reset by peer")

const secret = "secret"

// verifies reports whether the signature of a presigned request is valid.
func verifies(r *http.Request) bool {
	q := r.URL.Query()
	signature := q.Get("X-Amz-Signature")
	q.Del("X-Amz-Signature")
	lines := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(q.Encode(), "+", "%20")}
	h := r.Header.Clone()
	h.Set("Host", r.URL.Host)
	h.Set("Content-Length", fmt.Sprint(r.ContentLength))
	for name := range strings.SplitSeq(q.Get("X-Amz-SignedHeaders"), ";") {
		lines = append(lines, name+":"+h.Get(name))
	}
	lines = append(lines, "", q.Get("X-Amz-SignedHeaders"), cmp.Or(q.Get("X-Amz-Content-Sha256"), "UNSIGNED-PAYLOAD"))
	_, scope, _ := strings.Cut(q.Get("X-Amz-Credential"), "/")
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", q.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(strings.Join(lines, "\n"))))
	key := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return hex.EncodeToString(key) == signature
}

func (s *simulated) target() Target {
	s.objects = map[string]*simulatedObject{}
	s.uploads = map[string]*simulatedObject{}
	client := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), UsePathStyle: true, HTTPClient: s,
		Credentials: credentials.NewStaticCredentialsProvider("key", secret, ""),
	})
	return Target{Store: front.Unseal(s3store.New(client, "bucket", nil)), S3: client, Bucket: "bucket"}
}

func (s *simulated) RoundTrip(r *http.Request) (*http.Response, error) { return s.Do(r) }

func (s *simulated) Do(r *http.Request) (*http.Response, error) {
	if err := pool.Sleep(r.Context(), roundTrip); err != nil {
		return nil, err
	}
	if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.WroteHeaders != nil {
		trace.WroteHeaders()
	}
	if s.fault != nil {
		return s.fault(r, s.serve)
	}
	return s.serve(r)
}

// receive reads the body of r, and closes the connection after timeout.
func receive(r *http.Request, timeout time.Duration) ([]byte, error) {
	if r.Body == nil || r.ContentLength == 0 {
		return nil, nil
	}
	timer := time.AfterFunc(timeout, func() { _ = r.Body.Close() })
	defer timer.Stop()
	defer context.AfterFunc(r.Context(), func() { _ = r.Body.Close() })()
	body := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, body)
	return body, err
}

func respond(r *http.Request, status int, header http.Header, body string) (*http.Response, error) {
	h := http.Header{"Date": {time.Now().UTC().Format(http.TimeFormat)}, "Content-Length": {strconv.Itoa(len(body))}}
	maps.Copy(h, header)
	length := int64(len(body))
	if r.Method == http.MethodHead {
		body = ""
	}
	return &http.Response{StatusCode: status, Header: h, ContentLength: length, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

func reject(r *http.Request, status int, code string) (*http.Response, error) {
	return respond(r, status, nil, "<Error><Code>"+code+"</Code></Error>")
}

// unauthorized returns the error code for a presigned request that was altered or has expired.
func (s *simulated) unauthorized(r *http.Request) string {
	q := r.URL.Query()
	if !q.Has("X-Amz-Expires") {
		return ""
	}
	from, _ := time.Parse("20060102T150405Z", q.Get("X-Amz-Date"))
	lasts, _ := time.ParseDuration(q.Get("X-Amz-Expires") + "s")
	switch {
	case s.defect != presignedUnverified && !verifies(r):
		return "SignatureDoesNotMatch"
	case s.defect == lateAccepted:
		lasts += 20 * time.Second
	case s.defect == lateCreates && r.Header.Get("If-None-Match") != "", s.defect == lateDeletes && r.Method == http.MethodDelete:
		return ""
	}
	if time.Since(from) > lasts {
		return "RequestExpired"
	}
	return ""
}

// unmet returns the status for a write whose condition does not hold, or 0.
func (s *simulated) unmet(r *http.Request, key string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unmetLocked(r, key)
}

func (s *simulated) unmetLocked(r *http.Request, key string) int {
	old := s.objects[key]
	match := strings.Trim(r.Header.Get("If-Match"), `"`)
	completes := r.Method == http.MethodPost
	switch {
	case s.defect == presignedCompletionIgnores && completes && match == "" && r.URL.Query().Has("X-Amz-Expires"):
	case s.defect == completionIfMatchCreates && completes && old == nil:
	case s.defect == completionIgnoresETag && completes && old != nil && match != "":
	case r.Header.Get("If-None-Match") != "" && old != nil && (!completes || s.defect != completionCreates):
		return http.StatusPreconditionFailed
	case match == "", completes && s.defect == completionReplaces, r.Method == http.MethodDelete && s.defect == deleteIgnores:
	case s.defect == presignedIgnores && r.Method == http.MethodPut && r.URL.Query().Has("X-Amz-Expires"):
	case old == nil && s.defect == ifMatchCreates:
	case old == nil:
		return http.StatusNotFound
	case match != strings.Trim(old.header.Get("Etag"), `"`):
		return http.StatusPreconditionFailed
	}
	return 0
}

func (s *simulated) serve(r *http.Request) (*http.Response, error) {
	key := strings.TrimPrefix(r.URL.Path, "/bucket")
	if s.defect == keysArePaths && key != "" {
		key = path.Clean(key)
	}
	if code := s.unauthorized(r); code != "" {
		if s.defect == refusedCreates && r.Method == http.MethodPut && r.Header.Get("If-None-Match") != "" {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.store(key, nil, r.Header, `"refused"`)
		}
		return reject(r, http.StatusForbidden, code)
	}
	unmet := s.unmet(r, key)
	timeout := idleTimeout
	if s.defect == waitsForever {
		timeout = time.Hour
	}
	body, err := receive(r, timeout)
	if err != nil {
		return nil, errReset
	}
	q := r.URL.Query()
	creates := r.Header.Get("If-None-Match") != ""
	decided := s.defect == decidesBeforeBody && len(body) > 32<<10
	if (s.defect == createsNotAtomic && creates) || (s.defect == replacesNotAtomic && !creates && r.Method == http.MethodPut) ||
		(s.defect == completionNotAtomic && r.Method == http.MethodPost) {
		decided = true
		time.Sleep(5 * roundTrip)
	}
	if s.defect == completionNotAtomic && r.Method == http.MethodPut {
		time.Sleep(roundTrip) // so that it comes after the completion's check
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !decided {
		unmet = s.unmetLocked(r, key)
	}
	switch {
	case q.Has("versions"):
		return respond(r, http.StatusOK, nil, "<ListVersionsResult></ListVersionsResult>")
	case q.Has("uploads") && r.Method == http.MethodGet:
		return respond(r, http.StatusOK, nil, "<ListMultipartUploadsResult></ListMultipartUploadsResult>")
	case key == "" || key == "/":
		return reject(r, http.StatusNotFound, "NoSuchConfiguration")
	case r.Method == http.MethodGet, r.Method == http.MethodHead:
		return s.read(r, key)
	case q.Has("uploads"):
		s.serial++
		s.uploads[strconv.Itoa(s.serial)] = &simulatedObject{header: r.Header.Clone()}
		return respond(r, http.StatusOK, nil, fmt.Sprintf("<InitiateMultipartUploadResult><UploadId>%d</UploadId></InitiateMultipartUploadResult>", s.serial))
	case q.Has("uploadId") && s.uploads[q.Get("uploadId")] == nil:
		return reject(r, http.StatusNotFound, "NoSuchUpload")
	case unmet == http.StatusNotFound:
		return reject(r, unmet, "NoSuchKey")
	case unmet != 0:
		return reject(r, unmet, "PreconditionFailed")
	case q.Has("uploadId"):
		return s.continueUpload(r, key, body)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		return respond(r, http.StatusNoContent, nil, "")
	}
	etag := fmt.Sprintf(`"%x"`, md5.Sum(body))
	if r.Header.Get("X-Amz-Server-Side-Encryption") == "aws:kms" && s.defect != kmsRepeats {
		s.serial++
		etag = fmt.Sprintf(`"%032x"`, s.serial)
	}
	s.store(key, body, r.Header, etag)
	return respond(r, http.StatusOK, http.Header{"Etag": {etag}}, "")
}

func (s *simulated) continueUpload(r *http.Request, key string, body []byte) (*http.Response, error) {
	id := r.URL.Query().Get("uploadId")
	up := s.uploads[id]
	switch copies := r.Header.Get("X-Amz-Copy-Source") != ""; {
	case copies && s.defect != copySourceIgnored: // the probe offers only a wrong ETag
		return reject(r, http.StatusPreconditionFailed, "PreconditionFailed")
	case copies:
		return respond(r, http.StatusOK, nil, `<CopyPartResult><ETag>"1"</ETag></CopyPartResult>`)
	case r.Method == http.MethodPut: // a quick run sends one part
		up.body = body
		return respond(r, http.StatusOK, http.Header{"Etag": {fmt.Sprintf(`"%x"`, md5.Sum(body))}}, "")
	}
	delete(s.uploads, id)
	if r.Method == http.MethodDelete {
		return respond(r, http.StatusNoContent, nil, "")
	}
	if s.defect == completionLosesRecord {
		up.header = nil
	}
	sum := md5.Sum(up.body)
	etag := fmt.Sprintf(`"%x-1"`, md5.Sum(sum[:]))
	s.store(key, up.body, up.header, etag)
	return respond(r, http.StatusOK, nil, "<CompleteMultipartUploadResult><ETag>"+etag+"</ETag></CompleteMultipartUploadResult>")
}

func (s *simulated) store(key string, body []byte, sent http.Header, etag string) {
	h := http.Header{"Etag": {etag}, "Last-Modified": {time.Now().UTC().Format(http.TimeFormat)}}
	for name, values := range sent {
		if name = http.CanonicalHeaderKey(name); strings.HasPrefix(name, "X-Amz-Meta-") || name == "X-Amz-Server-Side-Encryption" {
			h[name] = values
		}
	}
	s.objects[key] = &simulatedObject{body: bytes.Clone(body), header: h, at: time.Now(), previous: s.objects[key]}
}

func (s *simulated) read(r *http.Request, key string) (*http.Response, error) {
	o := s.objects[key]
	if o == nil { // like MinIO's, which spares the probe its large download
		return respond(r, http.StatusNotFound, http.Header{"X-Minio-Error-Code": {"NoSuchKey"}}, "<Error><Code>NoSuchKey</Code></Error>")
	}
	recent := o.previous != nil && time.Since(o.at) < 3*roundTrip
	if s.defect == staleReads && recent {
		o = o.previous
	}
	header := o.header
	if s.defect == tornHeads && recent && r.Method == http.MethodHead {
		header = o.previous.header.Clone()
		header["Etag"] = o.header["Etag"]
	}
	return respond(r, http.StatusOK, header, string(o.body))
}
