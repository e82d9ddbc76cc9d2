// Package corrupt tests that a store rejects a time-limited write whose body was changed in transit.
package corrupt

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// A link is a proxy in front of the store.
type link struct {
	store http.Handler
	// rejectsHashes makes the client fall back to UNSIGNED-PAYLOAD.
	rejectsHashes bool
	// damaged, if set, is the text that is changed in each body.
	damaged atomic.Pointer[string]
}

func (l *link) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the store rejects a truncated body
	if l.rejectsHashes && r.URL.Query().Has("X-Amz-Content-Sha256") {
		http.Error(w, "<Error><Code>SignatureDoesNotMatch</Code></Error>", http.StatusForbidden)
		return
	}
	if text := l.damaged.Load(); text != nil {
		body = bytes.Replace(body, []byte(*text), bytes.Repeat([]byte("0"), len(*text)), 1)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	l.store.ServeHTTP(w, r)
}

// A Form says how a request protects its body.
type Form string

const (
	// Hash is the default form, whose signature covers the body's hash.
	Hash Form = "hash"
	// Unsigned is UNSIGNED-PAYLOAD with a signed Content-MD5.
	Unsigned Form = "unsigned"
)

// Run tests one form with each SDK, on an existing bucket.
func Run(t *testing.T, server *servers.Server, bucket string, form Form) {
	target, err := url.Parse(server.URL)
	check(t, err)
	l := &link{store: httputil.NewSingleHostReverseProxy(target), rejectsHashes: form == Unsigned}
	proxy := loopback.NewServer(l)
	t.Cleanup(proxy.Close)
	through := serverstest.At(server, proxy.URL)
	withoutCRC := serverstest.S3Client(through).Options()
	withoutCRC.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
	for sdk, store := range map[string]engine.Store{
		"aws":             front.Unseal(s3store.New(serverstest.S3Client(through), bucket, nil)),
		"aws-without-crc": front.Unseal(s3store.New(s3.New(withoutCRC), bucket, nil)),
		"minio-go":        front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, through), bucket, nil)),
	} {
		key := string(form) + "-" + sdk
		t.Run(key, func(t *testing.T) { l.testWrites(t, store, key) })
	}
}

func (l *link) testWrites(t *testing.T, store engine.Store, key string) {
	ctx := t.Context()
	limit := engine.Limit{From: time.Now().Add(-time.Minute).Truncate(time.Second), For: time.Hour}
	absent := engine.IfAbsent().Within(limit)
	// try sends a write with text damaged, and then intact. It deletes the object afterwards.
	try := func(text string, write func() (engine.PutResult, error)) {
		t.Helper()
		l.damaged.Store(&text)
		_, err := write()
		l.damaged.Store(nil)
		t.Log(err)
		if _, missing := store.Head(ctx, key, engine.HeadOptions{}); err == nil || !errors.Is(missing, engine.ErrNotFound) {
			t.Fatalf("the corrupted write returned %v, and a HEAD %v", err, missing)
		}
		_, err = write()
		check(t, err)
		_, err = store.DeleteWithin(ctx, key, engine.DeleteRequest{Limit: limit})
		check(t, err)
	}

	body := engine.Bytes([]byte("some content"))
	try("content", func() (engine.PutResult, error) {
		return store.Put(ctx, key, engine.PutRequest{Condition: absent, Body: body})
	})

	up, err := store.CreateUpload(ctx, key, engine.UploadRequest{})
	check(t, err)
	part, err := store.UploadPart(ctx, up, 1, body)
	check(t, err)
	try(strings.Trim(part.ETag, `"`), func() (engine.PutResult, error) {
		return store.CompleteUpload(ctx, up, engine.CompleteRequest{Condition: absent, Parts: []engine.Part{part}})
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
