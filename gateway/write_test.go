package gateway_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// asAttempt makes a request the n-th attempt of the call with this id. An empty id and the
// attempt 0 leave their headers out. No header tells of the body's bytes.
func asAttempt(id string, n int) func(*s3.Options) {
	mark := middleware.FinalizeMiddlewareFunc("attempt", func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		h := in.Request.(*smithyhttp.Request).Header
		if h.Set("Amz-Sdk-Invocation-Id", id); id == "" {
			h.Del("Amz-Sdk-Invocation-Id")
		}
		if h.Set("Amz-Sdk-Request", fmt.Sprintf("ttl=20260101T000000Z; attempt=%d; max=9", n)); n == 0 {
			h.Del("Amz-Sdk-Request")
		}
		return next.HandleFinalize(ctx, in)
	})
	return func(o *s3.Options) {
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware, func(s *middleware.Stack) error {
			return s.Finalize.Insert(mark, "Signing", middleware.Before)
		})(o)
	}
}

// as returns the owner with a client whose every request is the n-th attempt of the same call.
func (o *owner) as(n int) *owner {
	return &owner{Client: s3.New(o.Options(), asAttempt("same", n)), t: o.t, bucket: o.bucket, token: o.token}
}

func (o *owner) copy(from, to string) error {
	_, err := o.CopyObject(o.t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: &to, CopySource: new(*o.bucket + "/" + from)})
	return err
}

func (o *owner) lacks(t *testing.T, key string) {
	t.Helper()
	_, err := o.get(key)
	refused(t, err, "NoSuchKey", "")
}

func ok[T any](_ T, err error) error { return err }

func ifAbsent(in *s3.PutObjectInput) { in.IfNoneMatch = new("*") }

// bothKinds runs a test in a shared and in an exclusive scope of the embedded store.
func bothKinds(t *testing.T, test func(t *testing.T, w *world)) {
	t.Run("shared", func(t *testing.T) { test(t, localWorld(t)) })
	t.Run("exclusive", func(t *testing.T) { test(t, localWorld(t).exclusive(t, "")) })
}

// TestRepeatedIDs: forked processes send equal ids. Each writes a file and renames it.
func TestRepeatedIDs(t *testing.T) {
	for name, attempts := range map[string][]int{"first attempts": {1, 1, 1}, "unnumbered": {0, 0, 0}, "like retries": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			bothKinds(t, func(t *testing.T, w *world) {
				o := w.owner(t)
				for i, n := range attempts {
					task, child := fmt.Sprint("task ", i), o.as(n)
					must(t, ok(child.put("out.tmp", task)))
					must(t, child.copy("out.tmp", "out"))
					must(t, child.writes("-out.tmp"))
					o.holds("out", task)
					o.lacks(t, "out.tmp")

					must(t, ok(child.put("same", "bytes")))
					o.holds("same", "bytes")
					must(t, ok(child.deleteAll("same")))
					o.lacks(t, "same")

					must(t, ok(child.put("meta", "bytes", func(in *s3.PutObjectInput) { in.Metadata = map[string]string{"by": task} })))
					if info, err := o.guard.Stat(t.Context(), "meta"); err != nil || info.Metadata["by"] != task {
						t.Errorf("%v, %v, want the metadata of %s", info.Metadata, err, task)
					}
				}
			})
		})
	}
}

// TestRepeatedIDsAndLocks: only one of the processes that share an id gets the lock.
func TestRepeatedIDsAndLocks(t *testing.T) {
	for name, second := range map[string]struct {
		attempts []int
		body     string
	}{
		"a first attempt, and its retry": {[]int{1, 2}, "mine"},
		"unnumbered":                     {[]int{0}, "mine"},
		"other bytes":                    {[]int{2}, "ours"},
	} {
		t.Run(name, func(t *testing.T) {
			o := localWorld(t).owner(t)
			must(t, ok(o.as(1).put("lock", "mine", ifAbsent)))
			for _, n := range second.attempts {
				refused(t, ok(o.as(n).put("lock", second.body, ifAbsent)), "PreconditionFailed", "exists")
			}
		})
	}
}

// TestRetryOfStream: the bytes of a large body are known only at its end.
func TestRetryOfStream(t *testing.T) {
	o := localWorld(t).owner(t)
	first, other := strings.Repeat("x", 9<<20), strings.Repeat("x", 9<<20-1)+"y"
	must(t, ok(o.as(1).put("k", first, ifAbsent)))
	must(t, ok(o.as(2).put("k", first, ifAbsent)))
	refused(t, ok(o.as(3).put("k", other, ifAbsent)), "SlowDown", "again")
	refused(t, ok(o.as(4).put("k", other, ifAbsent)), "PreconditionFailed", "exists")
	must(t, ok(o.as(1).put("k", first)))
	refused(t, ok(o.as(2).put("k", other)), "SlowDown", "again")
	must(t, ok(o.as(3).put("k", other)))
	o.holds("k", other)
}

// TestRetryAfterChange: it is written again. A former owner's is not, but its first attempt was.
func TestRetryAfterChange(t *testing.T) {
	w := localWorld(t)
	w.guard.Backoff = func(int) time.Duration { return 0 }
	m := w.meddle()
	o := w.owner(t)
	other := w.join(t, o)
	m.around(func(_ context.Context, put func() error) error {
		must(t, put())
		must(t, other.writes("a", "b", "k"))
		return io.ErrUnexpectedEOF
	})
	refused(t, ok(o.as(1).put("k", "mine")), "InternalError", "may have been applied")
	must(t, ok(o.as(2).put("k", "mine")))
	o.holds("k", "mine")
	must(t, ok(w.owner(t).put("k", "newer")))
	refused(t, ok(o.as(3).put("k", "mine")), "InternalError", "may have been applied")
	o.holds("k", "newer")
}

// TestRetryAfterTagging: new tags are a change too.
func TestRetryAfterTagging(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "")
	o := w.owner(t)
	must(t, ok(o.as(1).put("k", "bytes")))
	must(t, ok(o.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
		Bucket: o.bucket, Key: new("k"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("t"), Value: new("1")}}},
	})))
	must(t, ok(o.as(2).put("k", "bytes")))
	if tags, err := w.store.Tags(t.Context(), "k", ""); err != nil || len(tags) > 0 {
		t.Errorf("%v, %v", tags, err)
	}
}

// TestSecondComplete: an upload is completed with one list of parts.
func TestSecondComplete(t *testing.T) {
	test := func(t *testing.T, w *world, others int) {
		o := w.owner(t)
		up := o.begin("k")
		one, two := up.part(1, "one"), up.part(2, "two")
		must(t, ok(up.complete(one)))
		for _, up.o = range []*owner{o, w.join(t, o)}[:1+others] {
			refused(t, ok(up.complete(two)), "NoSuchUpload", "")
			must(t, ok(up.complete(one)))
		}
		o.holds("k", "one")
	}
	worlds(t, func(t *testing.T, w *world) { test(t, w, 1) })
	t.Run("exclusive", func(t *testing.T) { test(t, localWorld(t).exclusive(t, ""), 0) })
	t.Run("exclusive, KMS", func(t *testing.T) { test(t, kmsWorld(t, serverstest.SharedMinIO(t)).exclusive(t, ""), 0) })
	t.Run("exclusive, minio", func(t *testing.T) {
		test(t, minioWorld(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, ""), 1)
	})
}

// TestSecondCompleteOfStaged: the first one put its parts together, and then had to wait.
func TestSecondCompleteOfStaged(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true)
	w.guard.MaxAttempts = 1
	m := w.meddle()
	o := w.owner(t)
	up := o.begin("k")
	one, two := up.part(1, "one"), up.part(2, "two")
	m.around(func(context.Context, func() error) error { return guard.ErrNotSent })
	refused(t, ok(up.complete(one)), "ServiceUnavailable", "")
	refused(t, ok(up.complete(two)), "NoSuchUpload", "")
	must(t, ok(up.complete(one)))
	o.holds("k", "one")
}
