package gateway_test

import (
	"context"
	"crypto/sha512"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

var large = flag.Bool("large", false, "upload objects of more than 5 GiB, too: takes minutes")

type zeros struct{}

func (zeros) ReadAt(b []byte, _ int64) (int, error) { clear(b); return len(b), nil }

// A shape is how an object is uploaded.
type shape struct {
	parts int32
	size  int64 // of each
	copy  bool  // inside the store
}

// TestLarge: an object of more than 5 GiB, and one with the maximum number of parts. In an exclusive
// scope a newer owner claims during the completion. Without -large the object has two parts.
func TestLarge(t *testing.T) {
	t.Parallel()
	shapes, minio := map[string]shape{"small": {parts: 2, size: engine.MinPart}}, serverstest.SharedMinIO
	if *large {
		shapes = map[string]shape{"sent": {parts: 11, size: 500 << 20}, "copied": {parts: engine.MaxParts, size: engine.MinPart, copy: true}}
		minio = func(t testing.TB) *servers.Server { return serverstest.MinIO(t, &servers.MinIOOptions{Compress: true}) }
	}
	for name, tt := range shapes {
		t.Run(name, func(t *testing.T) { tt.upload(t, minioFixture(t, minio(t), openLocal(t), true)) })
	}
}

func (tt shape) upload(t *testing.T, w *gatewayFixture) {
	t.Helper()
	w.exclusive(t, "").holding()
	o := w.owner(t)
	source, key := "source.zeros", "large.zeros"
	if _, err := o.put(source, string(make([]byte, engine.MinPart))); err != nil {
		t.Fatal(err)
	}
	up := o.begin(key)
	parts := make([]types.CompletedPart, tt.parts)
	sending, ctx := errgroup.WithContext(t.Context())
	sending.SetLimit(16)
	for i := range tt.parts {
		sending.Go(func() error {
			parts[i].PartNumber = aws.Int32(i + 1)
			if tt.copy {
				out, err := o.UploadPartCopy(ctx, &s3.UploadPartCopyInput{
					Bucket: o.bucket, Key: &key, UploadId: &up.id, PartNumber: parts[i].PartNumber, CopySource: aws.String(*o.bucket + "/" + source),
				})
				if err == nil {
					parts[i].ETag = out.CopyPartResult.ETag
				}
				return err
			}
			out, err := o.UploadPart(ctx, &s3.UploadPartInput{
				Bucket: o.bucket, Key: &key, UploadId: &up.id, PartNumber: parts[i].PartNumber,
				Body: io.NewSectionReader(zeros{}, 0, tt.size), ContentLength: &tt.size,
			}, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
			if err == nil {
				parts[i].ETag = out.ETag
			}
			return err
		})
	}
	if err := sending.Wait(); err != nil {
		t.Fatal(err)
	}
	complete := func() error {
		_, err := up.complete(parts...)
		return err
	}
	w.handOver(t, key, complete, func() { o = w.owner(t) })
	refused(t, up.o.writes("-"+key), "PreconditionFailed", "stale")
	size := int64(tt.parts) * tt.size
	head, err := o.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: o.bucket, Key: &key})
	if err != nil || *head.ContentLength != size {
		t.Fatalf("%+v, %v, want %d bytes", head, err, size)
	}
	got, err := o.GetObject(t.Context(), &s3.GetObjectInput{Bucket: o.bucket, Key: &key, Range: aws.String(fmt.Sprintf("bytes=%d-", size-3))})
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	if b, err := io.ReadAll(got.Body); err != nil || !slices.Equal(b, make([]byte, 3)) {
		t.Errorf("its end is %q, %v", b, err)
	}
	t.Logf("%.2f GiB in %d parts", float64(size)/(1<<30), tt.parts)
}

// TestUpload: a program's multipart upload, with all its operations.
func TestUpload(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		if _, err := o.put("k", "before"); err != nil {
			t.Fatal(err)
		}
		up := o.begin("k")
		first, second := strings.Repeat("a", 5<<20), strings.Repeat("b", 9<<20)
		two := up.part(2, second)
		up.part(1, "not this")
		one := up.part(1, first)
		src := "source"
		if _, err := o.put(src, "copied part"); err != nil {
			t.Fatal(err)
		}
		copied, err := o.UploadPartCopy(t.Context(), &s3.UploadPartCopyInput{
			Bucket: o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: aws.Int32(3), CopySource: aws.String(w.bucket + "/" + src), CopySourceRange: aws.String("bytes=0-5"),
		})
		if err != nil {
			t.Fatal(err)
		}
		list, err := o.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: o.bucket})
		if err != nil || len(list.Uploads) != 1 || *list.Uploads[0].UploadId != up.id {
			t.Errorf("%+v, %v", list, err)
		}
		if w.profile != nil {
			parts, err := o.ListParts(t.Context(), &s3.ListPartsInput{Bucket: o.bucket, Key: &up.key, UploadId: &up.id})
			if err != nil || len(parts.Parts) != 3 || *parts.Key != up.key || *parts.UploadId != up.id {
				t.Errorf("%+v, %v", parts, err)
			}
		}
		three := types.CompletedPart{ETag: copied.CopyPartResult.ETag, PartNumber: aws.Int32(3)}
		if _, err := up.complete(two, one); err == nil {
			t.Error("parts in the wrong order")
		} else {
			refused(t, err, "InvalidPartOrder", "")
		}
		out, err := up.complete(one, two, three)
		if err != nil {
			t.Fatal(err)
		}
		o.holds("k", first+second+"copied")
		head, err := o.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: o.bucket, Key: &up.key})
		if err != nil || *head.ETag != *out.ETag || head.Metadata["mine"] != "yes" || len(head.Metadata) != 1 || *head.ContentType != "text/x-test" {
			t.Errorf("%+v, %v", head, err)
		}
		info, err := o.guard.Stat(t.Context(), "k")
		if err != nil || info.Record == nil || info.Record.Number != o.token.Number() {
			t.Errorf("%+v, %v", info.Record, err)
		}
		// A retry is the same write.
		if _, err := up.complete(one, two, three); err != nil {
			t.Error(err)
		}
		for l, err := range w.store.List(t.Context(), engine.ListOptions{Prefix: ".s3fence/staging/"}) {
			t.Errorf("left behind: %+v, %v", l, err)
		}
	})
}

// In a bucket that encrypts with KMS, the same bytes get a new ETag each time, and no write
// waits. The library needs no staging there.
func TestUnstagedWithKMS(t *testing.T) {
	w := kmsFixture(t, serverstest.SharedMinIO(t))
	etags := make(map[string]bool)
	for range 3 {
		o := w.owner(t)
		if err := o.inOnePart("k", "same"); err != nil {
			t.Fatal(err)
		}
		info, err := o.guard.Stat(t.Context(), "k")
		if err != nil || etags[info.ETag] {
			t.Errorf("ETag %s after %v, %v", info.ETag, etags, err)
		}
		etags[info.ETag] = true
	}
	o := w.owner(t)
	if _, err := o.put("k", "small"); err != nil {
		t.Error(err)
	}
	for _, sse := range []string{"", "aws:kms", "AES256"} {
		if p, err := o.guard.NewParts(t.Context(), o.token, "other", &engine.PutOptions{SSE: sse}); err != nil || p.Staged() {
			t.Errorf("encryption %q: %+v, %v", sse, p, err)
		}
	}
}

// A program gives up on a completion, and aborts. It must not be told that this has worked, since the object
// still comes. The request that is out is the copy of the staged upload.
func TestAbortOfAnUploadThatStillLands(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size   int
		commit faultproxy.Rule
	}{
		"small": {1, faultproxy.Rule{Method: http.MethodPut, Key: "k"}},
		"large": {7 << 20, faultproxy.Rule{Method: http.MethodPost, Key: "k", Query: "uploadId"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := serverstest.SharedMinIO(t)
			w := minioFixture(t, m, openLocal(t), false)
			network := faulty.Proxy(t, m.URL)
			w.reach(t, m, network)
			w.store = faulty.Unlimited(w.store)
			o := w.owner(t)
			up := o.begin("k")
			parts := &types.CompletedMultipartUpload{Parts: []types.CompletedPart{up.part(1, strings.Repeat("x", c.size))}}

			held := network.Hold(c.commit)
			defer network.Hold(faultproxy.Rule{Method: http.MethodDelete, Key: "k", Query: "uploadId"}).Release() // the Guard's abort of the copy
			ctx, giveUp := context.WithCancel(t.Context())
			go func() {
				<-held.Reached()
				giveUp()
			}()
			_, err := o.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: o.bucket, Key: &up.key, UploadId: &up.id, MultipartUpload: parts})
			if ctx.Err() == nil {
				t.Fatalf("the completion was not held: %v", err)
			}
			refused(t, up.abort(), "ServiceUnavailable", "may still be applied")

			held.Release()
			serverstest.Until(t, "the upload lands", func() bool { return ok(o.get("k")) == nil })
			refused(t, up.abort(), "NoSuchUpload", "")
			open, err := o.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: o.bucket})
			must(t, err)
			if len(open.Uploads) > 0 {
				t.Error("the upload still counts as unfinished")
			}
		})
	}
}

func TestCompletionHasTheLocationInTheStore(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		key := "out/a b?.csv"
		location := func(c *s3.Client) string {
			up, err := c.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: &w.bucket, Key: &key})
			must(t, err)
			number := new(int32(1))
			part, err := c.UploadPart(t.Context(), &s3.UploadPartInput{Bucket: &w.bucket, Key: &key, UploadId: up.UploadId, PartNumber: number, Body: strings.NewReader("A")})
			must(t, err)
			parts := &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{ETag: part.ETag, PartNumber: number}}}
			done, err := c.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{Bucket: &w.bucket, Key: &key, UploadId: up.UploadId, MultipartUpload: parts})
			must(t, err)
			return *done.Location
		}
		got := location(w.owner(t).Client)
		want := "s3://bucket/" + key
		if w.profile != nil {
			want = location(serverstest.S3Client(serverstest.SharedMinIO(t)))
		}
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	})
}

func TestSHA512OfAnUpload(t *testing.T) {
	o := localFixture(t).exclusive(t, "").owner(t)
	up := o.begin("k")
	part, err := o.UploadPart(t.Context(), &s3.UploadPartInput{
		Bucket: o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: new(int32(1)), Body: strings.NewReader("abc"), ChecksumAlgorithm: types.ChecksumAlgorithmSha512,
	})
	must(t, err)
	complete := func(sum [sha512.Size]byte) error {
		return ok(o.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
			Bucket: o.bucket, Key: &up.key, UploadId: &up.id, ChecksumSHA512: new(base64.StdEncoding.EncodeToString(sum[:]) + "-1"),
			MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{ETag: part.ETag, PartNumber: new(int32(1))}}},
		}))
	}
	ofPart := sha512.Sum512([]byte("abc"))
	refused(t, complete(ofPart), "BadDigest", "SHA512")
	must(t, complete(sha512.Sum512(ofPart[:])))
	o.holds("k", "abc")
}

// TestUploadAroundOtherWrites: an upload takes effect when it is completed.
func TestUploadAroundOtherWrites(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		for i, between := range []string{"-k", "k"} {
			must(t, o.send("", fmt.Sprint("old", i), s3.PutObjectInput{}))
			up := o.begin("k")
			part := up.part(1, "new"+between)
			must(t, o.writes(between))
			_, err := up.complete(part)
			must(t, err)
			o.holds("k", "new"+between)
		}
	})
}

// TestUploadOfAnother: a successor can abort its predecessor's upload, but not complete it. A
// predecessor can't touch its successor's.
func TestUploadOfAnother(t *testing.T) {
	w := localFixture(t)
	first := w.owner(t)
	up := first.begin("k")
	part := up.part(1, "old")
	successor := w.owner(t)
	up.o = successor
	refused(t, ok(up.complete(part)), "NoSuchUpload", "another token")
	must(t, up.abort())

	up = successor.begin("k")
	part = up.part(1, "newer")
	up.o = first
	_, late := up.o.UploadPart(t.Context(), &s3.UploadPartInput{Bucket: up.o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: part.PartNumber})
	_, completed := up.complete(part)
	for _, err := range []error{late, completed, up.abort()} {
		refused(t, err, "PreconditionFailed", "begun with 2")
	}
	up.o = successor
	_, err := up.complete(part)
	must(t, err)
	successor.holds("k", "newer")
}
