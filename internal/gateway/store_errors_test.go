package gateway_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// failingFixture is an exclusive scope on a MinIO that answers the PUTs of some paths with an error.
func failingFixture(t *testing.T, status int, code string, fails func(path string) bool) *gatewayFixture {
	return rejectingFixture(t, func(r *http.Request) *storeError {
		if r.Method != http.MethodPut || !fails(r.URL.Path) {
			return nil
		}
		return &storeError{status, code, "the store's words"}
	})
}

// A storeError is a response of the store.
type storeError struct {
	status        int
	code, message string
}

// rejectingFixture is an exclusive scope on a MinIO that gives each request the error that reject returns, if any.
func rejectingFixture(t *testing.T, reject func(*http.Request) *storeError) *gatewayFixture {
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, nil, true).exclusive(t, "")
	target, err := url.Parse(m.URL)
	must(t, err)
	store := httputil.NewSingleHostReverseProxy(target)
	proxy := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e := reject(r)
		if e == nil {
			store.ServeHTTP(w, r)
			return
		}
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(e.status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", e.code, e.message)
	}))
	t.Cleanup(proxy.Close)
	client := serverstest.S3Client(serverstest.At(m, proxy.URL))
	w.store = front.Unseal(s3store.New(client, w.bucket, nil))
	w.forward = s3store.NewForwarder(client, w.bucket, nil)
	w.guard.Backoff = func(int) time.Duration { return 0 }
	w.guard.MaxAttempts = 2
	return w
}

func TestErrorOfTheStoreKeepsItsName(t *testing.T) {
	for _, c := range []struct {
		code         string
		status, told int
		next         error
	}{
		{"XMinioStorageFull", 507, 507, engine.ErrLeaseHeld},
		{"SlowDownWrite", 503, 500, engine.ErrLeaseHeld},
		{"QuotaExceeded", 403, 403, nil},
	} {
		t.Run(c.code, func(t *testing.T) {
			w := failingFixture(t, c.status, c.code, func(path string) bool { return strings.HasSuffix(path, "/k") })
			o := w.owner(t)
			must(t, o.writes("source"))
			for _, err := range []error{o.writes("k"), o.copy("source", "k"), o.inOnePart("k", "A"), ok(o.put("k", strings.Repeat("A", 6<<20)))} {
				refused(t, err, c.code, "the store's words")
			}
			if status, _ := o.ask(t, http.MethodPut, "/k", "A"); status != c.told {
				t.Errorf("status %d, want %d", status, c.told)
			}
			if writes, _ := o.gateway.Refused(); len(writes) > 0 {
				t.Errorf("counted as refused: %v", writes)
			}
			must(t, o.guard.Release(t.Context()))
			tok, err := w.issue()
			must(t, err)
			_, err = engine.New(w.store, &engine.Options{NoWait: true, Profile: w.profile}).Claim(t.Context(), tok, nil)
			if !errors.Is(err, c.next) {
				t.Errorf("the next owner: %v, want %v", err, c.next)
			}
		})
	}
}

// A programWrite makes a change of the key k, of which the store rejects the requests that match.
type programWrite struct {
	matches func(*http.Request) bool
	write   func(*owner) error
}

// requestOf matches the requests that have the method and the parameter, if one is given.
func requestOf(method, parameter string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		return r.Method == method && (parameter == "" || r.URL.Query().Has(parameter))
	}
}

func programWrites() map[string]programWrite {
	large := strings.Repeat("x", 9<<20)
	putLarge := func(o *owner) error { return ok(o.put("k", large)) }
	upload := func(o *owner) error { return o.inOnePart("k", "x") }
	return map[string]programWrite{
		"PUT":                {requestOf("PUT", ""), func(o *owner) error { return o.writes("k") }},
		"copy":               {requestOf("PUT", ""), func(o *owner) error { return o.copy("source", "k") }},
		"start of large PUT": {requestOf("POST", "uploads"), putLarge},
		"end of large PUT":   {requestOf("POST", "uploadId"), putLarge},
		"start of upload":    {requestOf("POST", "uploads"), upload},
		"part":               {requestOf("PUT", "partNumber"), upload},
		"streamed part":      {requestOf("PUT", "partNumber"), func(o *owner) error { return o.inOnePart("k", large) }},
		"completion":         {requestOf("POST", "uploadId"), upload},
		"delete": {requestOf("DELETE", ""), func(o *owner) error {
			return ok(o.DeleteObject(o.t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: new("k")}))
		}},
		"ACL": {requestOf("PUT", "acl"), func(o *owner) error {
			return ok(o.PutObjectAcl(o.t.Context(), &s3.PutObjectAclInput{Bucket: o.bucket, Key: new("k"), ACL: "public-read"}))
		}},
		"tags": {requestOf("DELETE", "tagging"), func(o *owner) error {
			return ok(o.DeleteObjectTagging(o.t.Context(), &s3.DeleteObjectTaggingInput{Bucket: o.bucket, Key: new("k")}))
		}},
	}
}

// rejected makes the write in a new scope, and returns its error and whether it counts as refused.
func (p programWrite) rejected(t *testing.T, e storeError) (counted bool, err error) {
	var rejects atomic.Bool
	o := rejectingFixture(t, func(r *http.Request) *storeError {
		if rejects.Load() && strings.HasSuffix(r.URL.Path, "/k") && p.matches(r) {
			return &e
		}
		return nil
	}).owner(t)
	must(t, o.writes("source"))
	must(t, o.writes("k"))
	rejects.Store(true)
	err = p.write(o)
	o.server.Close() // waits until the gateway has noted the request
	writes, _ := o.gateway.Refused()
	return len(writes) > 0, err
}

// passesOn checks that the program gets the store's response e, and that its write does not count as refused.
func (p programWrite) passesOn(t *testing.T, e storeError) {
	t.Helper()
	counted, err := p.rejected(t, e)
	refused(t, err, e.code, e.message)
	if resp, ok := errors.AsType[*awshttp.ResponseError](err); !ok || resp.HTTPStatusCode() != e.status || counted {
		t.Errorf("%v, counted as refused: %t; want status %d", err, counted, e.status)
	}
}

func TestRejectionOfTheStoreIsPassedOn(t *testing.T) {
	const words = "the store's words"
	for name, write := range programWrites() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			write.passesOn(t, storeError{501, "NotImplemented", words})
			write.passesOn(t, storeError{409, "InvalidBucketState", words})
		})
	}
	for _, e := range []storeError{
		{400, "ExpiredToken", words}, {401, "InvalidSecurity", words}, {404, "KMS.NotFoundException", words}, {405, "MethodNotAllowed", words},
		{409, "OperationAborted", words}, {411, "MissingContentLength", words}, {429, "TooManyRequests", words},
	} {
		t.Run(e.code, func(t *testing.T) {
			t.Parallel()
			programWrites()["PUT"].passesOn(t, e)
			programWrites()["ACL"].passesOn(t, e)
		})
	}
	t.Run("change of an object that exists", func(t *testing.T) {
		t.Parallel()
		programWrites()["tags"].passesOn(t, storeError{404, "NoSuchVersion", words})
		programWrites()["tags"].passesOn(t, storeError{412, "PreconditionFailed", words})
	})
}

// The store would have accepted these writes without the Guard's condition or time limit.
func TestRejectionThatTheGuardCausesCountsAsRefused(t *testing.T) {
	for e, code := range map[storeError]string{
		{501, "NotImplemented", "If-Match is not supported"}:           "StoreNotProven",
		{412, "PreconditionFailed", "a precondition did not hold"}:     "StoreNotProven",
		{403, "AccessDenied", "Request has expired"}:                   "StoreNotProven",
		{409, "ConditionalRequestConflict", "a conflicting operation"}: "ServiceUnavailable",
	} {
		counted, err := programWrites()["PUT"].rejected(t, e)
		refused(t, err, code, e.message)
		if !counted {
			t.Errorf("%v does not count as refused", e)
		}
	}
}

// A full drive also fails the write of the permit, which comes first.
func TestFullDriveAtThePermit(t *testing.T) {
	var full atomic.Bool
	o := failingFixture(t, http.StatusInsufficientStorage, "XMinioStorageFull", func(string) bool { return full.Load() }).owner(t)
	must(t, o.guard.Release(t.Context()))
	full.Store(true)
	refused(t, o.writes("k"), "XMinioStorageFull", ".s3fence/")
}

// TestStoreRejectsTags: the program gets the store's own code.
func TestStoreRejectsTags(t *testing.T) {
	o := minioFixture(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "").owner(t)
	must(t, o.writes("k"))
	refused(t, ok(o.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
		Bucket: o.bucket, Key: new("k"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new(strings.Repeat("k", 129)), Value: new("v")}}},
	})), "InvalidTag", "")
}
