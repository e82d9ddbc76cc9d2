package gateway_test

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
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
	shapes, minio := map[string]shape{"small": {parts: 2, size: guard.MinPart}}, serverstest.SharedMinIO
	if *large {
		shapes = map[string]shape{"sent": {parts: 11, size: 500 << 20}, "copied": {parts: guard.MaxParts, size: guard.MinPart, copy: true}}
		minio = func(t testing.TB) *servers.Server { return serverstest.MinIO(t, &servers.MinIOOptions{Compress: true}) }
	}
	for name, tt := range shapes {
		for _, kind := range []string{"shared", "exclusive"} {
			t.Run(name+"/"+kind, func(t *testing.T) { tt.upload(t, minioWorld(t, minio(t), openLocal(t), true), kind == "exclusive") })
		}
	}
}

func (tt shape) upload(t *testing.T, w *world, exclusive bool) {
	t.Helper()
	if exclusive {
		w.exclusive(t, "").holding()
	}
	o := w.owner(t)
	source, key := "source.zeros", "large.zeros"
	if _, err := o.put(source, string(make([]byte, guard.MinPart))); err != nil {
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
	handOvers := 0
	if exclusive {
		w.handOver(t, key, complete, func() { o = w.owner(t) })
		refused(t, up.o.writes("-"+key), "PreconditionFailed", "stale")
		handOvers++
	} else {
		must(t, complete())
	}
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
	t.Logf("%.2f GiB in %d parts, %d hand-overs", float64(size)/(1<<30), tt.parts, handOvers)
}
