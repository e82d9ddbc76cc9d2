package s3store_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

var errDisk = errors.New("the disk failed")

// A countedBody is "body". It counts how often it is read, and may fail the first time.
type countedBody struct {
	reads      int
	failsFirst bool
	hashed     bool
}

func (b *countedBody) ReadAt(p []byte, at int64) (int, error) {
	if b.reads++; b.failsFirst && b.reads == 1 {
		return 0, errDisk
	}
	return copy(p, "body"[at:]), nil
}

func (b *countedBody) SHA256() []byte {
	if !b.hashed {
		return nil
	}
	sum := sha256.Sum256([]byte("body"))
	return sum[:]
}

func (b *countedBody) put(ctx context.Context, s engine.Store) error {
	_, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.ReaderAt(b, 4)})
	return err
}

// acted returns the names of the headers that a store acts on, except those of every request.
func acted(r *http.Request) string {
	var names []string
	for name := range r.Header {
		if (strings.HasPrefix(name, "X-Amz-") || name == "Expires" || name == "Content-Md5") && name != "X-Amz-Date" && name != "X-Amz-Content-Sha256" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// A body is read once to be sent, and once before that if a checksum or its hash is missing.
func TestPutReadsAndAddsNoMoreThanItMust(t *testing.T) {
	const crc, none = "X-Amz-Checksum-Crc32c", aws.RequestChecksumCalculationWhenRequired
	for _, c := range []struct {
		name    string
		open    func(client, *testing.T) engine.Store
		client  client
		hashed  bool
		reads   int
		headers string
	}{
		{"aws", client.aws, client{url: plainURL}, false, 2, crc},
		{"aws, TLS", client.aws, client{url: secureURL}, false, 2, crc},
		{"aws, no checksum", client.aws, client{url: plainURL, checksums: none}, false, 2, ""},
		{"aws, no checksum, a known hash", client.aws, client{url: plainURL, checksums: none}, true, 1, ""},
		{"aws, no checksum, TLS", client.aws, client{url: secureURL, checksums: none}, false, 1, ""},
		{"minio-go", client.minio, client{url: plainURL}, false, 2, crc},
	} {
		store, body := script(stored), &countedBody{hashed: c.hashed}
		c.client.transport = store
		if err := body.put(t.Context(), c.open(c.client, t)); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := acted(store.requests[0]); got != c.headers || body.reads != c.reads {
			t.Errorf("%s: %d reads, and the headers %q", c.name, body.reads, got)
		}
	}
}

func TestUnreadableBodyIsNotSent(t *testing.T) {
	for _, sdk := range sdks {
		for _, checksums := range []aws.RequestChecksumCalculation{aws.RequestChecksumCalculationWhenSupported, aws.RequestChecksumCalculationWhenRequired} {
			store := script(stored)
			err := (&countedBody{failsFirst: true}).put(t.Context(), sdk.open(client{url: plainURL, transport: store, checksums: checksums}, t))
			if only(t, sdk.name, err, engine.ErrNotSent); !errors.Is(err, errDisk) || len(store.requests) > 0 {
				t.Errorf("%s: %v after %q", sdk.name, err, store.methods())
			}
		}
	}
}

// A refusal that asks for Content-MD5 changes the next requests in that respect only.
func TestPutLearnsToSendMD5(t *testing.T) {
	for _, sdk := range sdks {
		store := script(reply{status: 400, code: "InvalidRequest", message: "Content-MD5 is required"}, stored)
		s := sdk.open(client{url: secureURL, transport: store}, t)
		if err := create(t.Context(), s); err != nil || store.methods() != "PUT PUT" {
			t.Fatalf("%s: %v after %q", sdk.name, err, store.methods())
		}
		// minio-go's checksum always satisfies such a bucket.
		want := map[string]string{"aws": "Content-Md5 X-Amz-Checksum-Crc32c", "minio-go": "X-Amz-Checksum-Crc32c"}[sdk.name]
		if got := acted(store.requests[1]); got != want {
			t.Errorf("%s: the headers %q, want %q", sdk.name, got, want)
		}
		only(t, sdk.name+": an unreadable body", (&countedBody{failsFirst: true}).put(t.Context(), s), engine.ErrNotSent)
	}
}

func TestPutWithoutAnETagIsUnknown(t *testing.T) {
	for _, sdk := range sdks {
		only(t, sdk.name, create(t.Context(), sdk.open(client{url: secureURL, transport: script(reply{})}, t)), nil)
	}
}

func TestNobodyPaysUnasked(t *testing.T) {
	for _, sdk := range sdks {
		store := script(stored)
		s := sdk.open(client{url: secureURL, transport: store}, t)
		s.Head(t.Context(), "k", engine.HeadOptions{})
		s.CompleteUpload(t.Context(), upload, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{{Number: 1, ETag: `"p"`}}})
		if store.methods() != "HEAD POST" || acted(store.requests[0])+acted(store.requests[1]) != "" {
			t.Errorf("%s: %v", sdk.name, store.requests)
		}
	}
}

// The key is escaped once, headers stay out of the query, and a tab is signed as a space.
func TestLimitedSignatureMatches(t *testing.T) {
	for _, sdk := range sdks {
		store := script(stored)
		_, err := sdk.open(client{url: secureURL, transport: store, opts: &s3store.Options{RequestPayer: true}}, t).Put(t.Context(), "a b+é", engine.PutRequest{
			Condition: engine.IfAbsent().Within(longAgo), Headers: engine.Headers{Metadata: map[string]string{"two": "a\tb"}},
		})
		if err != nil {
			t.Fatalf("%s: %v", sdk.name, err)
		}
		r := store.requests[0]
		r.Host = r.URL.Host
		if q := r.URL.Query(); q.Get("X-Amz-Signature") != signature(r, "UNSIGNED-PAYLOAD", secret) ||
			!strings.Contains(q.Get("X-Amz-SignedHeaders"), "x-amz-meta-two;x-amz-request-payer") {
			t.Errorf("%s: %s", sdk.name, r.URL)
		}
	}
}

// Check what protects the body of a single PUT. Over TLS it is only the CRC, in a header.
func TestPutChecksumOnTheWire(t *testing.T) {
	const sum, signed = "4waSgw==", "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225"
	const supported, required = aws.RequestChecksumCalculationWhenSupported, aws.RequestChecksumCalculationWhenRequired
	for _, tt := range []struct {
		name                       string
		open                       func(client, *testing.T) engine.Store
		checksums                  aws.RequestChecksumCalculation
		tls                        bool
		header, trailer, sha, body string
	}{
		{"aws supported", client.aws, supported, false, sum, "", signed, "123456789"},
		{"aws supported TLS", client.aws, supported, true, sum, "", "UNSIGNED-PAYLOAD", "123456789"},
		{"aws required", client.aws, required, false, "", "", signed, "123456789"},
		{"aws required TLS", client.aws, required, true, "", "", "UNSIGNED-PAYLOAD", "123456789"},
		{"minio-go", client.minio, 0, false, sum, "", signed, "123456789"},
		{"minio-go TLS", client.minio, 0, true, sum, "", "UNSIGNED-PAYLOAD", "123456789"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := &recorder{}
			h := r.record(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("ETag", `"e"`) })
			if tt.tls {
				r.Server = httptest.NewTLSServer(h)
			} else {
				r.Server = httptest.NewServer(h)
			}
			t.Cleanup(r.Close)
			s := tt.open(client{url: r.URL, transport: r.Client().Transport, checksums: tt.checksums}, t)
			if _, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("123456789"))}); err != nil {
				t.Fatal(err)
			}
			got := r.one(t).Header
			for name, want := range map[string]string{
				"X-Amz-Checksum-Crc32c": tt.header, "X-Amz-Trailer": tt.trailer, "X-Amz-Content-Sha256": tt.sha, "X-Amz-Checksum-Crc32": "",
			} {
				if got.Get(name) != want {
					t.Errorf("%s: %q, want %q", name, got.Get(name), want)
				}
			}
			if r.bodies[0] != tt.body {
				t.Errorf("body %q, want %q", r.bodies[0], tt.body)
			}
		})
	}
}

// hashed is a source that gives a hash, right or wrong.
type hashed struct {
	*bytes.Reader
	sum []byte
}

func (h hashed) SHA256() []byte { return h.sum }

// A hash that the source knows is signed without being recomputed, as a wrong hash shows.
// Over TLS, only a streamed part has one.
func TestKnownHashOnTheWire(t *testing.T) {
	wrong := bytes.Repeat([]byte{0xab}, 32)
	up := engine.Upload{Key: "k", ID: "id"}
	body := func() engine.Body { return engine.ReaderAt(hashed{bytes.NewReader([]byte("123456789")), wrong}, 9) }
	limit := engine.Limit{From: time.Date(2026, 12, 9, 10, 0, 0, 0, time.UTC), For: 30 * time.Second}
	for _, tt := range []struct {
		name        string
		send        func(*testing.T, *s3store.AWSAdapter) error
		signed, tls string
	}{
		{"put", func(t *testing.T, s *s3store.AWSAdapter) error {
			_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: body()})
			return err
		}, hex.EncodeToString(wrong), "UNSIGNED-PAYLOAD"},
		{"limited put", func(t *testing.T, s *s3store.AWSAdapter) error {
			_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(limit), Body: body()})
			return err
		}, hex.EncodeToString(wrong), ""}, // no header: unsigned
		{"part", func(t *testing.T, s *s3store.AWSAdapter) error {
			_, err := s.UploadPart(t.Context(), up, 1, body())
			return err
		}, hex.EncodeToString(wrong), "UNSIGNED-PAYLOAD"},
		{"streamed part", func(t *testing.T, s *s3store.AWSAdapter) error {
			_, err := s.StreamPart(t.Context(), up, 1, hashed{bytes.NewReader([]byte("123456789")), wrong}, 9)
			return err
		}, hex.EncodeToString(wrong), hex.EncodeToString(wrong)},
		{"streamed part without", func(t *testing.T, s *s3store.AWSAdapter) error {
			_, err := s.StreamPart(t.Context(), up, 1, strings.NewReader("123456789"), 9)
			return err
		}, "UNSIGNED-PAYLOAD", "UNSIGNED-PAYLOAD"},
	} {
		for tls, want := range map[bool]string{false: tt.signed, true: tt.tls} {
			r := &recorder{}
			h := r.record(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("ETag", `"25f9e794323b453885f5181f1b624d0b"`)
			})
			r.Server = httptest.NewUnstartedServer(h)
			if tls {
				r.StartTLS()
			} else {
				r.Start()
			}
			t.Cleanup(r.Close)
			s := client{url: r.URL, transport: r.Client().Transport}.aws(t).(*s3store.AWSAdapter)
			if err := tt.send(t, s); err != nil {
				t.Fatal(err)
			}
			if got := r.one(t).Header.Get("X-Amz-Content-Sha256"); got != want {
				t.Errorf("%s, TLS %t: %q, want %q", tt.name, tls, got, want)
			}
		}
	}
}
