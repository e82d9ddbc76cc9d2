package s3store_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/guard"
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

func (b *countedBody) put(ctx context.Context, s guard.Store) error {
	_, err := s.Put(ctx, "k", guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.ReaderAt(b, 4)})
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
		open    func(client, *testing.T) guard.Store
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
			if only(t, sdk.name, err, guard.ErrNotSent); !errors.Is(err, errDisk) || len(store.requests) > 0 {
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
		only(t, sdk.name+": an unreadable body", (&countedBody{failsFirst: true}).put(t.Context(), s), guard.ErrNotSent)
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
		s.Head(t.Context(), "k", guard.HeadOptions{})
		s.CompleteUpload(t.Context(), upload, guard.CompleteRequest{Condition: guard.IfAbsent(), Parts: []guard.Part{{Number: 1, ETag: `"p"`}}})
		if store.methods() != "HEAD POST" || acted(store.requests[0])+acted(store.requests[1]) != "" {
			t.Errorf("%s: %v", sdk.name, store.requests)
		}
	}
}

// The key is escaped once, headers stay out of the query, and a tab is signed as a space.
func TestLimitedSignatureMatches(t *testing.T) {
	for _, sdk := range sdks {
		store := script(stored)
		_, err := sdk.open(client{url: secureURL, transport: store, opts: &s3store.Options{RequestPayer: true}}, t).Put(t.Context(), "a b+é", guard.PutRequest{
			Condition: guard.IfAbsent().Within(longAgo), Headers: guard.Headers{Metadata: map[string]string{"two": "a\tb"}},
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
