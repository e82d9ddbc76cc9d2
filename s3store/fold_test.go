package s3store_test

import (
	"mime"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// Values that the store has accepted from another program survive an adoption and a copy, and
// the guard can write them too, with and without a time limit.
func TestHeadersAreKept(t *testing.T) {
	t.Parallel()
	m, bucket := serverstest.SharedMinIO(t), "headers-kept"
	aws := serverstest.S3Client(m)
	if _, err := aws.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	other, err := minio.New(strings.TrimPrefix(m.URL, "http://"), &minio.Options{Creds: credentials.NewStaticV4(m.AccessKey, m.SecretKey, ""), Region: m.Region})
	if err != nil {
		t.Fatal(err)
	}
	store := s3store.NewAWSAdapter(aws, bucket, nil)
	g, tok := owningGuard(t, store, engine.Options{})
	for key, value := range map[string]string{
		"latin": `attachment; filename="résumé.pdf"`, "encoded": "=?utf-8?q?caf=C3=A9?=", "tab": "a\tb \t c", "wide": "a\u3000b\u00a0c",
	} {
		t.Run(key, func(t *testing.T) {
			ctx, n := t.Context(), 0
			kept := func(res engine.Result, err error) {
				t.Helper()
				if n++; err != nil {
					t.Errorf("write %d: %v", n, err)
				} else if o, err := store.Head(ctx, res.Key, engine.HeadOptions{}); err != nil || o.ContentDisposition != value || decoded(o.Metadata["k"]) != decoded(value) {
					t.Errorf("write %d: %q and %q, %v", n, o.ContentDisposition, o.Metadata["k"], err)
				}
			}
			h := engine.Headers{ContentDisposition: value, Metadata: map[string]string{"k": value}}
			if _, err := other.PutObject(ctx, bucket, key, strings.NewReader("x"), 1, minio.PutObjectOptions{ContentDisposition: value, UserMetadata: h.Metadata}); err != nil {
				t.Fatal(err)
			}
			kept(g.Adopt(ctx, tok, key, nil))
			kept(g.Copy(ctx, tok, key+"-copy", engine.CopyFrom{Key: key}, nil))
			kept(g.Put(ctx, tok, key+"-put", engine.Bytes([]byte("one")), &engine.PutOptions{Headers: h}))
			kept(g.Put(ctx, tok, key+"-put", engine.Bytes([]byte("two")), &engine.PutOptions{Headers: h, Sequence: 2}))
		})
	}
}

// decoded undoes the encoding in which stores return metadata outside ASCII.
func decoded(value string) string {
	if text, err := new(mime.WordDecoder).DecodeHeader(value); err == nil {
		return text
	}
	return value
}
