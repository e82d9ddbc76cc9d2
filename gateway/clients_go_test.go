package gateway_test

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// open opens or creates one of the program's files.
func (p *program) open(name string) *os.File {
	p.t.Helper()
	f, err := os.OpenFile(filepath.Join(p.dir, name), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { f.Close() })
	return f
}

func TestClientTransferManager(t *testing.T) {
	p, old := programs(t)
	upload := func(p *program, key, file string) error {
		_, err := transfermanager.New(p.o.Client).UploadObject(t.Context(), &transfermanager.UploadObjectInput{Bucket: p.o.bucket, Key: &key, Body: p.open(file)})
		return err
	}
	// It downloads part by part, and the parts of a replacement have random sizes.
	for _, f := range []string{"small", "large", "large"} {
		if err := upload(p, f, f); err != nil {
			t.Fatal(err)
		}
		p.holdsFile(f, f)
		got := p.open("got")
		if err := got.Truncate(0); err != nil {
			t.Fatal(err)
		}
		if _, err := transfermanager.New(p.o.Client).DownloadObject(t.Context(), &transfermanager.DownloadObjectInput{Bucket: p.o.bucket, Key: &f, WriterAt: got}); err != nil {
			t.Fatal(err)
		}
		p.holdsFile(f, "got")
		refused(t, upload(old, "taken", f), "PreconditionFailed", "stale token")
	}
	p.o.holds("taken", "by the newer one")
}

func TestClientMinioGo(t *testing.T) {
	p, old := programs(t)
	ctx, bucket := t.Context(), *p.o.bucket
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	client := func(o *owner) *minio.Client {
		c, err := minio.New(strings.TrimPrefix(o.url, "http://"), &minio.Options{Creds: credentials.NewStaticV4(o.key.Access, o.key.Secret, ""), TrailingHeaders: true})
		must(err)
		return c
	}
	c := client(p.o)
	for _, f := range []string{"small", "large"} {
		file := filepath.Join(p.dir, f)
		_, err := c.FPutObject(ctx, bucket, "go/"+f, file, minio.PutObjectOptions{})
		must(err)
		p.holdsFile("go/"+f, f)
		must(c.FGetObject(ctx, bucket, "go/"+f, file+".got", minio.GetObjectOptions{}))
		p.holdsFile("go/"+f, f+".got")

		_, err = client(old.o).FPutObject(ctx, bucket, "taken", file, minio.PutObjectOptions{})
		if e := minio.ToErrorResponse(err); e.Code != "PreconditionFailed" || !strings.Contains(e.Message, "stale token") {
			t.Errorf("the older owner's %s file: %v", f, err)
		}
	}
	p.o.holds("taken", "by the newer one")

	_, err := c.PutObject(ctx, bucket, "go/stream", struct{ io.Reader }{p.open("small")}, -1, minio.PutObjectOptions{PartSize: 5 << 20})
	must(err)
	_, err = c.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: "go/copy"}, minio.CopySrcOptions{Bucket: bucket, Object: "go/stream"})
	must(err)
	p.holdsFile("go/copy", "small")
	must(c.RemoveObject(ctx, bucket, "go/small", minio.RemoveObjectOptions{}))
	var keys []string
	for o := range c.ListObjects(ctx, bucket, minio.ListObjectsOptions{Prefix: "go/", MaxKeys: 2}) {
		must(o.Err)
		keys = append(keys, o.Key)
	}
	if want := []string{"go/copy", "go/large", "go/stream"}; !slices.Equal(keys, want) {
		t.Errorf("listed %q, want %q", keys, want)
	}
}
