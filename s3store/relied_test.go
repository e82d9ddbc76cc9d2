package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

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
func commit(t *testing.T, s guard.Store, how, key, body, sse string, c guard.Condition) (guard.PutResult, error) {
	t.Helper()
	if how == "PUT" {
		return s.Put(t.Context(), key, guard.PutRequest{Condition: c, Body: guard.Bytes([]byte(body)), SSE: sse})
	}
	up, err := s.CreateUpload(t.Context(), key, guard.UploadRequest{SSE: sse})
	if err != nil {
		t.Fatal(err)
	}
	part, err := s.UploadPart(t.Context(), up, 1, guard.Bytes([]byte(body)))
	if err != nil {
		t.Fatal(err)
	}
	res, err := s.CompleteUpload(t.Context(), up, guard.CompleteRequest{Condition: c, Parts: []guard.Part{part}})
	if err != nil {
		_ = s.AbortUpload(t.Context(), up)
	}
	return res, err
}

func reliedOn(t *testing.T, c *s3.Client, bucket, prefix string, conditionalDelete bool) {
	s := s3store.New(c, bucket, nil)
	clock, err := s.Head(t.Context(), prefix+"clock", guard.HeadOptions{})
	if !errors.Is(err, guard.ErrNotFound) {
		t.Fatal(err)
	}
	now, late := guard.Limit{From: clock.Date.Add(-5 * time.Second), For: 10 * time.Minute}, guard.Limit{From: clock.Date.Add(-time.Minute), For: 30 * time.Second}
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
		write := func(what string, c guard.Condition, want error) {
			t.Helper()
			res, err := commit(t, s, how, key, what, "", c)
			if record(how+" "+what, err, want); err == nil {
				etag = res.ETag
			}
		}
		remove := func(what string, req guard.DeleteRequest, want error) {
			t.Helper()
			_, err := s.DeleteWithin(t.Context(), key, req)
			record("DELETE "+what, err, want)
		}
		write("of a new key, late", guard.IfAbsent().Within(late), guard.ErrExpired)
		write("of a new key", guard.IfAbsent().Within(now), nil)
		write("with If-None-Match over an object", guard.IfAbsent().Within(now), guard.ErrPreconditionFailed)
		write("with another ETag", guard.IfMatch(other).Within(now), guard.ErrPreconditionFailed)
		write("with its ETag, late", guard.IfMatch(etag).Within(late), guard.ErrExpired)
		write("with its ETag", guard.IfMatch(etag).Within(now), nil)
		remove("late", guard.DeleteRequest{Limit: late}, guard.ErrExpired)
		if conditionalDelete {
			remove("with another ETag", guard.DeleteRequest{Limit: now, ETag: other}, guard.ErrPreconditionFailed)
		}
		remove("with its ETag", guard.DeleteRequest{Limit: now, ETag: etag}, nil)

		for _, bucketKey := range []string{"false", "true"} {
			s := s3store.New(s3.New(c.Options(), s3.WithAPIOptions(withBucketKey(bucketKey))), bucket, nil)
			etags, cond := map[string]bool{}, guard.IfAbsent()
			for range 3 {
				res, err := commit(t, s, how, key+"-kms-"+bucketKey, "same", "aws:kms", cond)
				if err != nil {
					t.Fatal(err)
				}
				etags[res.ETag], cond = true, guard.IfMatch(res.ETag)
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
