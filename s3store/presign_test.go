package s3store_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/corrupt"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// eachPresigned runs test with each kind of time-limited request. open returns a function that sends the
// request, always through the same store.
func eachPresigned(t *testing.T, test func(t *testing.T, open func(client) func() error)) {
	writes := map[string]func(context.Context, engine.Store, engine.Limit) (engine.PutResult, error){
		"delete": func(ctx context.Context, s engine.Store, l engine.Limit) (engine.PutResult, error) {
			return s.DeleteWithin(ctx, "k", engine.DeleteRequest{Limit: l, ETag: `"e1"`})
		},
		"empty": func(ctx context.Context, s engine.Store, l engine.Limit) (engine.PutResult, error) {
			return s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent().Within(l)})
		},
	}
	for _, w := range limitedWrites {
		writes[w.name] = w.write
	}
	for _, sdk := range sdks {
		for name, write := range writes {
			t.Run(sdk.name+"/"+name, func(t *testing.T) {
				test(t, func(c client) func() error {
					s := sdk.open(c, t)
					return func() error {
						_, err := write(t.Context(), s, longAgo)
						return err
					}
				})
			})
		}
	}
	t.Run("forwarder", func(t *testing.T) {
		test(t, func(c client) func() error {
			f := c.forwarder()
			return func() error {
				resp, err := f.Within(httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/k?tagging", strings.NewReader("<Tagging/>")), longAgo)
				if resp != nil {
					resp.Body.Close()
				}
				return err
			}
		})
	})
}

// payloads says for each request whether it has signed the hash of its body.
func payloads(requests []*http.Request) string {
	var all []string
	for _, r := range requests {
		switch {
		case r.Method == http.MethodHead: // it looks for the cause of a denial
		case r.URL.Query().Has("X-Amz-Content-Sha256"):
			all = append(all, "hash")
		default:
			all = append(all, "unsigned")
		}
	}
	return strings.Join(all, " ")
}

// verifyingAsUnsigned is a store that verifies every presigned request as UNSIGNED-PAYLOAD.
func verifyingAsUnsigned(t *testing.T, secret string) *recorder {
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"e2"`)
		switch {
		case r.URL.Query().Get("X-Amz-Signature") != signature(r, "UNSIGNED-PAYLOAD", secret):
			xmlError(w, r, http.StatusForbidden, "SignatureDoesNotMatch", "no")
		case r.Method == http.MethodPost:
			io.WriteString(w, limitedWrites[1].answer)
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		}
	})
}

func TestUnsignedPayloadKeepsTheRequest(t *testing.T) {
	eachPresigned(t, func(t *testing.T, open func(client) func() error) {
		store := verifyingAsUnsigned(t, secret)
		send := open(client{url: store.URL, checksums: aws.RequestChecksumCalculationWhenRequired})
		for range 2 {
			if err := send(); err != nil {
				t.Fatal(err)
			}
		}
		all := store.requests()
		if got := payloads(all); got != "hash unsigned unsigned" {
			t.Fatal(got)
		}
		first := all[0]
		for i, r := range all[1:] {
			for _, name := range []string{"X-Amz-Date", "X-Amz-Expires"} {
				if r.URL.Query().Get(name) != first.URL.Query().Get(name) {
					t.Errorf("%s has changed", name)
				}
			}
			signed := strings.Split(r.URL.Query().Get("X-Amz-SignedHeaders"), ";")
			for name := range strings.SplitSeq(first.URL.Query().Get("X-Amz-SignedHeaders"), ";") {
				kept := slices.Contains(signed, name) && r.Header.Get(name) == first.Header.Get(name)
				if kept == (name == "x-amz-content-sha256") {
					t.Errorf("%s is %q, and the signed headers are %v", name, r.Header.Get(name), signed)
				}
			}
			body := store.bodies[i+1]
			sum := md5.Sum([]byte(body))
			protected := slices.Contains(signed, "content-md5") && r.Header.Get("Content-MD5") == base64.StdEncoding.EncodeToString(sum[:])
			if body != store.bodies[0] || protected == (body == "") {
				t.Errorf("the body is %q, its MD5 %q, and the signed headers are %v", body, r.Header.Get("Content-MD5"), signed)
			}
		}
	})
}

func TestUnsignedPayloadForwardsTheBodyAndTheResponse(t *testing.T) {
	const tags = "<Tagging/>"
	store := verifyingAsUnsigned(t, secret)
	resp, err := client{url: store.URL}.forwarder().Within(httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/k?tagging", strings.NewReader(tags)), longAgo)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got := payloads(store.requests()); resp.StatusCode != http.StatusOK || !slices.Equal(store.bodies, []string{tags, tags}) {
		t.Errorf("status %d after the requests %q with the bodies %q", resp.StatusCode, got, store.bodies)
	}
}

func TestUnreadableBodyIsNotForwarded(t *testing.T) {
	store := script(reply{status: 200})
	f := client{url: plainURL, transport: store}.forwarder()
	resp, err := f.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/k?restore", iotest.ErrReader(io.ErrClosedPipe)))
	if err == nil {
		resp.Body.Close()
	}
	if !errors.Is(err, engine.ErrNotSent) || len(store.requests) != 0 {
		t.Errorf("%s: %v", store.methods(), err)
	}
}

func TestUnsignedPayloadWithAWrongSecret(t *testing.T) {
	eachPresigned(t, func(t *testing.T, open func(client) func() error) {
		store := verifyingAsUnsigned(t, "another")
		send := open(client{url: store.URL})
		for range 2 {
			err := send()
			only(t, "the write", err, engine.ErrDenied)
			contains(t, err, "SignatureDoesNotMatch", "the secret key")
		}
		if got := payloads(store.requests()); got != "hash unsigned hash unsigned" {
			t.Error(got)
		}
	})
}

// The outcome is that of the second request. The next write shows what has been learned.
func TestUnsignedPayloadIsLearnedOnlyIfAccepted(t *testing.T) {
	mismatch := reply{status: 403, code: "SignatureDoesNotMatch"}
	for _, c := range []struct {
		second reply
		want   error
		next   string
	}{
		{reply{status: 412, code: "PreconditionFailed"}, engine.ErrPreconditionFailed, "unsigned"},
		{reply{status: 409, code: "ConditionalRequestConflict"}, engine.ErrConflict, "unsigned"},
		{reply{status: 404, code: "NoSuchKey"}, engine.ErrNotFound, "unsigned"},
		{reply{status: 404, code: "NoSuchUpload"}, engine.ErrNoUpload, "unsigned"},
		{reply{status: 403, code: "AccessDenied"}, engine.ErrDenied, "hash"},
		{reply{status: 403, code: "AccessDenied", message: "Request has expired"}, engine.ErrExpired, "hash"},
		{reply{status: 400, code: "InvalidRequest"}, engine.ErrRejected, "hash"},
		{reply{status: 500, code: "InternalError"}, nil, "hash"},
		{reply{err: io.ErrUnexpectedEOF}, nil, "hash"},
	} {
		t.Run(fmt.Sprint(c.second.status, c.second.code), func(t *testing.T) {
			t.Parallel()
			eachPresigned(t, func(t *testing.T, open func(client) func() error) {
				store := script(mismatch, c.second)
				send := open(client{url: plainURL, transport: store})
				only(t, "the first write", send(), c.want)
				only(t, "the next write", send(), c.want)
				if got := payloads(store.requests); got != "hash unsigned "+c.next {
					t.Error(got)
				}
			})
		})
	}
}

// A rate limit may count the rejected request, and throttle the one that follows it. The caller's retry must
// then get the store's response to UNSIGNED-PAYLOAD, and that response decides how the next write is signed.
func TestUnsignedPayloadUnderARateLimit(t *testing.T) {
	mismatch := reply{status: 403, code: "SignatureDoesNotMatch"}
	failed := reply{status: 412, code: "PreconditionFailed"}
	for _, throttle := range []reply{{status: 429, code: "TooManyRequests"}, {status: 503, code: "SlowDown"}} {
		for _, c := range []struct {
			retry reply
			want  error
			next  string
		}{
			{failed, engine.ErrPreconditionFailed, "unsigned"},
			{throttle, engine.ErrThrottled, "unsigned"},
			{mismatch, engine.ErrDenied, "hash"},
			{reply{status: 400, code: "InvalidRequest"}, engine.ErrRejected, "hash"},
		} {
			t.Run(throttle.code+"/"+c.retry.code, func(t *testing.T) {
				eachPresigned(t, func(t *testing.T, open func(client) func() error) {
					store := script(mismatch, throttle, c.retry, failed)
					send := open(client{url: plainURL, transport: store})
					for i, want := range []error{engine.ErrThrottled, c.want, engine.ErrPreconditionFailed} {
						if err := send(); !errors.Is(err, want) {
							t.Errorf("write %d: got %v, want %v", i+1, err, want)
						}
					}
					if got := payloads(store.requests); got != "hash unsigned unsigned "+c.next {
						t.Error(got)
					}
				})
			})
		}
	}
}

// Once the store has accepted UNSIGNED-PAYLOAD, no failure brings the hash back. Before that, throttling alone
// changes nothing.
func TestPayloadFormOutlastsFailures(t *testing.T) {
	failed := reply{status: 412, code: "PreconditionFailed"}
	eachPresigned(t, func(t *testing.T, open func(client) func() error) {
		store := script(reply{status: 429, code: "TooManyRequests"}, reply{status: 403, code: "SignatureDoesNotMatch"}, failed,
			reply{status: 500, code: "InternalError"}, reply{status: 400, code: "InvalidRequest"}, failed)
		send := open(client{url: plainURL, transport: store})
		for range 5 {
			if send() == nil {
				t.Error("a write succeeded")
			}
		}
		if got := payloads(store.requests); got != "hash hash unsigned unsigned unsigned unsigned" {
			t.Error(got)
		}
	})
}

// A write without a time limit is not presigned, so it neither uses up nor confirms a throttled trial.
func TestUnsignedPayloadIsTriedOnlyByPresignedWrites(t *testing.T) {
	mismatch := reply{status: 403, code: "SignatureDoesNotMatch"}
	for _, sdk := range sdks {
		store := script(mismatch, reply{status: 429, code: "TooManyRequests"}, stored, mismatch, stored)
		s := sdk.open(client{url: plainURL, transport: store}, t)
		for _, c := range []struct {
			limit engine.Limit
			want  error
		}{{longAgo, engine.ErrThrottled}, {engine.Limit{}, nil}, {longAgo, engine.ErrDenied}, {longAgo, nil}} {
			if _, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(c.limit)}); !errors.Is(err, c.want) {
				t.Fatalf("%s: got %v, want %v", sdk.name, err, c.want)
			}
		}
		if got := payloads(store.requests[3:]); got != "unsigned hash" {
			t.Errorf("%s: %s", sdk.name, got)
		}
	}
}

func TestUnsignedPayloadIsTriedOnlyAfterARejectedHash(t *testing.T) {
	mismatch := reply{status: 403, code: "SignatureDoesNotMatch"}
	eachPresigned(t, func(t *testing.T, open func(client) func() error) {
		for _, c := range []struct {
			url   string
			reply reply
		}{
			{secureURL, mismatch},
			{plainURL, reply{status: 500, code: mismatch.code}},
			{plainURL, reply{status: 400, code: "XAmzContentSHA256Mismatch"}},
			{plainURL, reply{status: 403, code: "InvalidAccessKeyId"}},
		} {
			store := script(c.reply)
			if err := open(client{url: c.url, transport: store})(); err == nil || len(store.requests) != 1 {
				t.Errorf("%+v: %s: %v", c, store.methods(), err)
			}
		}
	})
	store := script(mismatch)
	if err := create(t.Context(), client{url: plainURL, transport: store}.aws(t)); err == nil || len(store.requests) != 1 {
		t.Errorf("without a time limit: %s: %v", store.methods(), err)
	}
}

// A failingSource fails after it has been read to its end a number of times.
type failingSource struct{ reads int }

func (f *failingSource) ReadAt(p []byte, _ int64) (int, error) {
	f.reads--
	if f.reads < 0 {
		return 0, io.ErrClosedPipe
	}
	return len(p), nil
}

func TestUnsignedPayloadIsNotSentWithoutItsMD5(t *testing.T) {
	for _, sdk := range sdks {
		store := script(reply{status: 403, code: "SignatureDoesNotMatch"})
		// The first request reads the body for its checksums and to send it, and the second for its checksums.
		body := engine.ReaderAt(&failingSource{reads: 3}, 1)
		_, err := sdk.open(client{url: plainURL, transport: store}, t).Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(longAgo), Body: body})
		only(t, sdk.name, err, engine.ErrNotSent)
		if len(store.requests) != 1 {
			t.Errorf("%s: %s", sdk.name, store.methods())
		}
	}
}

// An object may not fit into memory, so it is read once for its MD5, and again to send it.
func TestUnsignedPayloadIsNotBuffered(t *testing.T) {
	for _, sdk := range sdks {
		store := script(reply{status: 403, code: "SignatureDoesNotMatch"})
		source := &failingSource{reads: 5}
		req := engine.PutRequest{Condition: engine.IfAbsent().Within(longAgo), Body: engine.ReaderAt(source, 1)}
		_, err := sdk.open(client{url: plainURL, transport: store}, t).Put(t.Context(), "k", req)
		only(t, sdk.name, err, engine.ErrDenied)
		if source.reads != 0 {
			t.Errorf("%s: %d reads are left", sdk.name, source.reads)
		}
	}
}

func TestCorruptedBodyIsRejected(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	bucket := newBucket(t, serverstest.S3Client(m), false)
	corrupt.Run(t, m, bucket, corrupt.Hash)
	corrupt.Run(t, m, bucket, corrupt.Unsigned)
}
