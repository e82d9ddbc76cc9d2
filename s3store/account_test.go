package s3store_test

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/storetest"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// Run the suite on a bucket in an account, under the given prefix. What it requires
// depends on the bucket's settings, which it does not change.
func TestConformanceAccount(t *testing.T) {
	a := serverstest.Account(t)
	admin := serverstest.S3Client(a.S3)
	var n atomic.Int64
	unused := func() string { return fmt.Sprintf("%sstore-%d/", a.Prefix, n.Add(1)) }

	plain := storetest.Below(s3store.New(admin, a.Bucket, nil), unused())
	h := storetest.Harness{Limits: true, ConditionalDelete: a.S3.URL == "", PageSize: 1000, UniqueETags: unique(t, plain, "")}
	if unique(t, plain, "aws:kms") {
		h.SSE = "aws:kms"
	}
	set, err := plain.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("unique ETags: %v, with aws:kms: %v, versioning: %v", h.UniqueETags, h.SSE != "", set.Versioning == guard.VersioningOn)
	known, knownMinIOGo := standIn(t, a.S3.URL)
	if set.Versioning == guard.VersioningOn {
		for _, name := range []string{"all", "prefix", "start-after"} {
			known["List/versions-"+name] = "left out: the bucket keeps versions, and this is for one that does not"
		}
	}
	for sdk, open := range bothSDKs(a.S3, &s3store.Options{UniqueETags: h.UniqueETags}) {
		h.Open = func(t *testing.T) guard.Store { return storetest.Below(open(t, a.Bucket), unused()) }
		if set.Versioning == guard.VersioningOn {
			h.Versioned = func(t *testing.T) (guard.Store, func(*testing.T, string)) {
				prefix := unused()
				return storetest.Below(open(t, a.Bucket), prefix), func(t *testing.T, key string) {
					t.Helper()
					key = prefix + key
					if _, err := admin.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &a.Bucket, Key: &key}); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		h.Known = maps.Clone(known)
		if sdk == "minio-go" {
			maps.Copy(h.Known, knownMinIOGo)
		}
		t.Run(sdk, func(t *testing.T) { storetest.Run(t, h) })
	}
}

// unique reports whether the same bytes get two ETags. It also returns false if the store
// refuses the encryption.
func unique(t *testing.T, s guard.Store, sse string) bool {
	t.Helper()
	etags := make(map[string]bool)
	for i := range 2 {
		res, err := s.Put(t.Context(), fmt.Sprintf("unique%s-%d", sse, i), guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes([]byte("same")), SSE: sse})
		if err != nil && sse != "" {
			t.Logf("%s: %v", sse, err)
			return false
		}
		if err != nil {
			t.Fatal(err)
		}
		etags[res.ETag] = true
	}
	return len(etags) == 2
}

// standIn returns what a server that stands in for AWS is known to fail. AWS, whose URL is
// empty, must fail nothing.
func standIn(t *testing.T, url string) (known, knownMinIOGo map[string]string) {
	t.Helper()
	known = map[string]string{}
	if url == "" {
		return known, nil
	}
	res, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	switch name := res.Header.Get("Server"); {
	case strings.HasPrefix(name, "MinIO"):
		known = maps.Clone(minioKnown)
		known["Delete"] = "in a bucket that keeps versions, minio lists nothing below a key that was deleted"
		return known, nil
	case strings.HasPrefix(name, "Werkzeug"):
		return maps.Clone(motoKnown), motoKnownMinIOGo
	}
	return known, nil
}
