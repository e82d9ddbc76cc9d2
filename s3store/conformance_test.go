package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storesuite"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// conformance runs the suite on one server through both SDKs.
// known lists the server's failures with both SDKs; knownMinIOGo, those with minio-go only.
func conformance(t *testing.T, s *servers.Server, h storesuite.Harness, known, knownMinIOGo map[string]string) {
	admin := serverstest.S3Client(s)
	h.Brief = !testsize.Full()
	for sdk, open := range bothSDKs(s, &s3store.Options{UniqueETags: h.UniqueETags}) {
		h.Open = func(t *testing.T) engine.Store { return open(t, newBucket(t, admin, false)) }
		h.Versioned = func(t *testing.T) (engine.Store, func(*testing.T, string)) {
			b := newBucket(t, admin, true)
			return open(t, b), func(t *testing.T, key string) {
				t.Helper()
				if _, err := admin.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &b, Key: &key}); err != nil {
					t.Fatal(err)
				}
			}
		}
		h.Known = maps.Clone(known)
		if sdk == "minio-go" {
			maps.Copy(h.Known, knownMinIOGo)
		}
		t.Run(sdk, func(t *testing.T) { storesuite.Run(t, h) })
	}
}

// MinIO treats /lead as lead, so the two keys name one object and share its fence record.
// Nothing is lost, but ls shows a key that was never written.
var minioKnown = map[string]string{
	"Keys/lead":     "minio drops leading slashes: /lead and lead are one object",
	"Keys/lead-two": "minio drops leading slashes: //foo and foo are one object",

	"List/below-a-key":       "minio lists nothing below a key that is an object itself",
	"MultipartMissing/abort": "minio answers 204 to the abort of an upload that is not there",
	"CopyPart/key-folder":    "minio takes no multipart upload of a key with a slash at its end, and copies no parts of one",
}

var motoKnown = map[string]string{
	"Metadata/punctuated-key": "moto makes dashes of underscores in metadata keys",
	"Keys/control":            "moto lists keys unencoded, in broken XML",
	"Keys/newline":            "moto answers 404 to a key with a newline",

	"List/versions-start-after": "moto leaves out the version after a key marker that is no key",
	"ListVersions":              motoMarkers,
	"VersionedList":             motoMarkers,

	"Multipart/again/replaced":             motoMissing,
	"Multipart/versioned":                  motoIfMatch,
	"MultipartConditions/if-match":         motoIfMatch,
	"MultipartConditions/if-match-missing": motoIfMatch,
	"MultipartRace/replacers":              motoIfMatch,
	"MultipartAgainstPut/replacers":        motoIfMatch,
	"GuardSameBytesInParts":                motoIfMatch + ": its profile says so, and a guard that reads it sends nothing in parts",
	"MultipartAbort/new":                   motoMissing,
	"MultipartAbort/replacing":             motoMissing,
	"MultipartMissing/made-up":             motoMissing,
	"MultipartMissing/other-key":           motoMissing,
	"MultipartMissing/abort":               motoMissing,
	"MultipartChecksum/CRC32-wrong":        motoChecksum,
	"MultipartChecksum/CRC32C-wrong":       motoChecksum,
	"MultipartChecksum/CRC64NVME-wrong":    motoChecksum,
	"MultipartChecksum/CRC32C":             motoCRC32,
	"MultipartChecksum/CRC32C-of-parts":    motoCRC32,
	"MultipartChecksum/CRC64NVME":          motoCRC32,
	"MultipartChecksum/CRC64NVME-of-parts": motoCRC32,
	"Limit/complete":                       motoIfMatch,
	"LimitExpired":                         motoUnsigned,
	"LimitNotYetValid":                     motoUnsigned,
	"CopyPart/past-the-end":                "moto copies what there is of a range",
	"CopyPart/source":                      "moto ignores the condition on the source of a copy",
	"CopyPart/versions":                    "moto ignores the condition on the source of a copy",
}

const (
	motoIfMatch  = "moto ignores If-Match at a completion"
	motoMissing  = "moto answers 500 to an upload that is not there, and looks for it by its id alone"
	motoMarkers  = "moto lists all delete markers after all versions, and in whole seconds"
	motoChecksum = "moto compares no checksum"
	motoUnsigned = "moto checks no signatures, and so no limits"
	motoCRC32    = "moto gives the CRC32 of a multipart object, whatever it calls it"
)

var motoKnownMinIOGo = map[string]string{
	"Settings":     "moto's root element of a versioning configuration is not S3's, and minio-go looks at it",
	"Tags/unicode": "minio-go refuses to read tags that are not ASCII",
}

func TestConformanceMinIO(t *testing.T) {
	conformance(t, serverstest.SharedMinIO(t), storesuite.Harness{SSE: "aws:kms", PageSize: 1000, Limits: true}, minioKnown, nil)
}

func TestConformanceMinIONoKMS(t *testing.T) {
	conformance(t, serverstest.SharedMinIONoKMS(t), storesuite.Harness{Limits: true}, minioKnown, nil)
}

func TestConformanceMinIONoCompat(t *testing.T) {
	tier.Second(t)
	h := storesuite.Harness{SSE: "aws:kms", UniqueETags: true, Limits: true}
	conformance(t, serverstest.SharedMinIONoCompat(t), h, minioKnown, nil)
}

func TestConformanceMoto(t *testing.T) {
	conformance(t, serverstest.SharedMoto(t), storesuite.Harness{Limits: true}, motoKnown, motoKnownMinIOGo)
}

// Run the suite on a bucket in an account, under the given prefix. What it requires
// depends on the bucket's settings, which it does not change.
func TestConformanceAccount(t *testing.T) {
	a := serverstest.Account(t)
	admin := serverstest.S3Client(a.S3)
	var n atomic.Int64
	unused := func() string { return fmt.Sprintf("%sstore-%d/", a.Prefix, n.Add(1)) }

	plain := storesuite.Below(s3store.NewAWSAdapter(admin, a.Bucket, nil), unused())
	h := storesuite.Harness{Limits: true, ConditionalDelete: a.S3.URL == "", PageSize: 1000, UniqueETags: unique(t, plain, "")}
	if unique(t, plain, "aws:kms") {
		h.SSE = "aws:kms"
	}
	set, err := plain.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("unique ETags: %v, with aws:kms: %v, versioning: %v", h.UniqueETags, h.SSE != "", set.Versioning == engine.VersioningOn)
	known, knownMinIOGo := standIn(t, a.S3.URL)
	if set.Versioning == engine.VersioningOn {
		for _, name := range []string{"all", "prefix", "start-after"} {
			known["List/versions-"+name] = "left out: the bucket keeps versions, and this is for one that does not"
		}
	}
	for sdk, open := range bothSDKs(a.S3, &s3store.Options{UniqueETags: h.UniqueETags}) {
		h.Open = func(t *testing.T) engine.Store { return storesuite.Below(open(t, a.Bucket), unused()) }
		if set.Versioning == engine.VersioningOn {
			h.Versioned = func(t *testing.T) (engine.Store, func(*testing.T, string)) {
				prefix := unused()
				return storesuite.Below(open(t, a.Bucket), prefix), func(t *testing.T, key string) {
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
		t.Run(sdk, func(t *testing.T) { storesuite.Run(t, h) })
	}
}

// unique reports whether the same bytes get two ETags. It also returns false if the store
// refuses the encryption.
func unique(t *testing.T, s engine.Store, sse string) bool {
	t.Helper()
	etags := make(map[string]bool)
	for i := range 2 {
		res, err := s.Put(t.Context(), fmt.Sprintf("unique%s-%d", sse, i), engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("same")), SSE: sse})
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

// What AWSProfile takes for granted, on a bucket in an account. The log is the record.
func TestReliedOnAccount(t *testing.T) {
	a := serverstest.Account(t)
	reliedOn(t, serverstest.S3Client(a.S3), a.Bucket, a.Prefix+"relied/", a.S3.URL == "")
}

func TestReliedOnMinIO(t *testing.T) {
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	reliedOn(t, c, newBucket(t, c, false), "", false)
}

// commit writes body in one PUT, or as an upload of one part.
func commit(t *testing.T, s engine.Store, how, key, body, sse string, c engine.Condition) (engine.PutResult, error) {
	t.Helper()
	if how == "PUT" {
		return s.Put(t.Context(), key, engine.PutRequest{Condition: c, Body: engine.Bytes([]byte(body)), SSE: sse})
	}
	up, err := s.CreateUpload(t.Context(), key, engine.UploadRequest{SSE: sse})
	if err != nil {
		t.Fatal(err)
	}
	part, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte(body)))
	if err != nil {
		t.Fatal(err)
	}
	res, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: c, Parts: []engine.Part{part}})
	if err != nil {
		_ = s.AbortUpload(t.Context(), up)
	}
	return res, err
}

func reliedOn(t *testing.T, c *s3.Client, bucket, prefix string, conditionalDelete bool) {
	s := s3store.NewAWSAdapter(c, bucket, nil)
	clock, err := s.Head(t.Context(), prefix+"clock", engine.HeadOptions{})
	if !errors.Is(err, engine.ErrNotFound) {
		t.Fatal(err)
	}
	now, late := engine.Limit{From: clock.Date.Add(-5 * time.Second), For: 10 * time.Minute}, engine.Limit{From: clock.Date.Add(-time.Minute), For: 30 * time.Second}
	const other = `"0123456789abcdef0123456789abcdef"`
	record := func(what string, err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("%s: %v, want %v", what, err, want)
		}
		t.Logf("presigned %s: %s", what, strings.Replace(fmt.Sprint(want), "<nil>", "accepted", 1))
	}
	for _, how := range []string{"PUT", "Complete"} {
		key, etag := prefix+how, ""
		write := func(what string, c engine.Condition, want error) {
			t.Helper()
			res, err := commit(t, s, how, key, what, "", c)
			if record(how+" "+what, err, want); err == nil {
				etag = res.ETag
			}
		}
		remove := func(what string, req engine.DeleteRequest, want error) {
			t.Helper()
			_, err := s.DeleteWithin(t.Context(), key, req)
			record("DELETE "+what, err, want)
		}
		write("of a new key, late", engine.IfAbsent().Within(late), engine.ErrExpired)
		write("of a new key", engine.IfAbsent().Within(now), nil)
		write("with If-None-Match over an object", engine.IfAbsent().Within(now), engine.ErrPreconditionFailed)
		write("with another ETag", engine.IfMatch(other).Within(now), engine.ErrPreconditionFailed)
		write("with its ETag, late", engine.IfMatch(etag).Within(late), engine.ErrExpired)
		write("with its ETag", engine.IfMatch(etag).Within(now), nil)
		remove("late", engine.DeleteRequest{Limit: late}, engine.ErrExpired)
		if conditionalDelete {
			remove("with another ETag", engine.DeleteRequest{Limit: now, ETag: other}, engine.ErrPreconditionFailed)
		}
		remove("with its ETag", engine.DeleteRequest{Limit: now, ETag: etag}, nil)

		for _, bucketKey := range []string{"false", "true"} {
			s := s3store.NewAWSAdapter(s3.New(c.Options(), s3.WithAPIOptions(withBucketKey(bucketKey))), bucket, nil)
			etags, cond := map[string]bool{}, engine.IfAbsent()
			for range 3 {
				res, err := commit(t, s, how, key+"-kms-"+bucketKey, "same", "aws:kms", cond)
				if err != nil {
					t.Fatal(err)
				}
				etags[res.ETag], cond = true, engine.IfMatch(res.ETag)
			}
			if t.Logf("%s of equal bytes at one key under KMS, Bucket Key %s: %d ETags in 3 writes", how, bucketKey, len(etags)); len(etags) != 3 {
				t.Error("an ETag came back under KMS")
			}
		}
	}
}

// withBucketKey turns the Bucket Key on or off in requests that ask for encryption.
func withBucketKey(enabled string) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		return stack.Build.Add(middleware.BuildMiddlewareFunc("bucketKey", func(ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler) (middleware.BuildOutput, middleware.Metadata, error) {
			if h := in.Request.(*smithyhttp.Request).Header; h.Get("X-Amz-Server-Side-Encryption") != "" {
				h.Set("X-Amz-Server-Side-Encryption-Bucket-Key-Enabled", enabled)
			}
			return next.HandleBuild(ctx, in)
		}), middleware.After)
	}
}
