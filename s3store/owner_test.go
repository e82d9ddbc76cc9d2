package s3store_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

const someAccount = "123456789012"

// everyCall calls each method of an engine.Store and passes its error to each.
func everyCall(ctx context.Context, s engine.Store, each func(name string, err error)) {
	up := engine.Upload{Key: "k", ID: "u"}
	_, err := s.Head(ctx, "k", engine.HeadOptions{})
	each("head", err)
	_, body, err := s.Get(ctx, "k", engine.ReadOptions{})
	if err == nil {
		_ = body.Close()
	}
	each("get", err)
	each("put", create(ctx, s))
	now := engine.Limit{From: time.Now().Add(-5 * time.Second).Truncate(time.Second), For: time.Minute}
	_, err = s.Put(ctx, "limited", engine.PutRequest{Condition: engine.IfAbsent().Within(now), Body: engine.Bytes([]byte("body"))})
	each("limited put", err)
	for _, versions := range []bool{false, true} {
		err = nil
		for _, e := range s.List(ctx, engine.ListOptions{Versions: versions}) {
			err = e
		}
		each(fmt.Sprintf("list, versions %t", versions), err)
	}
	_, err = s.Tags(ctx, "k", "")
	each("tags", err)
	_, err = s.CreateUpload(ctx, "k", engine.UploadRequest{})
	each("create upload", err)
	_, err = s.UploadPart(ctx, up, 1, engine.Bytes([]byte("body")))
	each("part", err)
	_, err = s.CopyPart(ctx, up, 2, engine.CopySource{Key: "source", ETag: `"e"`})
	each("copy", err)
	for _, l := range []engine.Limit{{}, now} {
		_, err = s.CompleteUpload(ctx, up, engine.CompleteRequest{Condition: engine.IfAbsent().Within(l), Parts: []engine.Part{{Number: 1, ETag: `"p"`}}})
		each("complete", err)
	}
	each("abort", s.AbortUpload(ctx, up))
	err = nil
	for _, e := range s.Uploads(ctx, "") {
		err = e
	}
	each("uploads", err)
	_, err = s.Settings(ctx)
	each("settings", err)
	each("delete", s.Delete(ctx, "k"))
}

// TestExpectedOwner: every request names the account in a signed header.
func TestExpectedOwner(t *testing.T) {
	for _, sdk := range sdks {
		for _, anonymous := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/anonymous=%t", sdk.name, anonymous), func(t *testing.T) {
				r := serve(t, func(w http.ResponseWriter, req *http.Request) { xmlError(w, req, 403, "AccessDenied", "Access Denied") })
				s := sdk.open(client{url: r.URL, anonymous: anonymous, opts: &s3store.Options{ExpectedBucketOwner: someAccount}}, t)
				everyCall(t.Context(), s, func(name string, err error) {
					if err != nil && name != "settings" && strings.Contains(err.Error(), "Access Denied") && !strings.Contains(err.Error(), "does not belong to account "+someAccount) {
						t.Errorf("%s: %v", name, err)
					}
				})
				reqs := r.requests()
				if len(reqs) < 15 {
					t.Errorf("only %d requests", len(reqs))
				}
				for _, req := range reqs {
					what := req.Method + " " + req.URL.String()
					if got := req.Header.Values("X-Amz-Expected-Bucket-Owner"); len(got) != 1 || got[0] != someAccount {
						t.Errorf("%s: owner %q", what, got)
					}
					source := req.Header.Get("X-Amz-Source-Expected-Bucket-Owner")
					if copies := req.Header.Get("X-Amz-Copy-Source") != ""; copies != (source == someAccount) {
						t.Errorf("%s: owner of the source %q", what, source)
					}
					signed := req.Header.Get("Authorization") + req.URL.Query().Get("X-Amz-SignedHeaders")
					if !anonymous && !strings.Contains(signed, "x-amz-expected-bucket-owner") {
						t.Errorf("%s: the owner is not signed: %q", what, signed)
					}
				}
			})
		}
	}
}

// TestOwnerNeedsTheTransport: without it, nothing is sent.
func TestOwnerNeedsTheTransport(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if req.Method != http.MethodHead { // HEAD checks for the transport
			t.Errorf("%s %s", req.Method, req.URL)
		}
	})
	opts := &s3store.Options{ExpectedBucketOwner: someAccount}
	for name, s := range map[string]engine.Store{
		"bare":      client{url: r.URL, bare: true, opts: opts}.minio(t),
		"version 2": client{url: r.URL, v2: true, opts: opts}.minio(t),
	} {
		everyCall(t.Context(), s, func(call string, err error) {
			if call != "settings" {
				only(t, name+": "+call, err, engine.ErrUnsupported)
				contains(t, err, "refused before it was sent")
				if !strings.Contains(call, "limited") && !strings.Contains(call, "complete") {
					contains(t, err, "the expected owner of the bucket")
				}
			}
		})
	}
}

// TestOwnerSignature: MinIO, which has no accounts, accepts requests signed with one.
func TestOwnerSignature(t *testing.T) {
	server := serverstest.SharedMinIONoKMS(t)
	opts := &s3store.Options{ExpectedBucketOwner: someAccount}
	bucket := newBucket(t, serverstest.S3Client(server), false)
	for name, s := range map[string]engine.Store{
		"aws": s3store.NewAWSAdapter(serverstest.S3Client(server), bucket, opts), "minio-go": s3store.NewMinIOAdapter(serverstest.MinIOClient(t, server), bucket, opts),
	} {
		t.Run(name, func(t *testing.T) {
			if err := s.Delete(t.Context(), "k"); err != nil {
				t.Fatal(err)
			}
			if err := create(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			everyCall(t.Context(), s, func(call string, err error) {
				if err != nil && (strings.Contains(err.Error(), "SignatureDoesNotMatch") || strings.Contains(err.Error(), "AccessDenied")) {
					t.Errorf("%s: %v", call, err)
				}
			})
			if _, err := s.Head(t.Context(), "limited", engine.HeadOptions{}); err != nil {
				t.Errorf("the limited write: %v", err)
			}
			if err := s.Delete(t.Context(), "limited"); err != nil {
				t.Fatal(err)
			}
		})
	}
}
