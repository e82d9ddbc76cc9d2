package gateway_test

import (
	"encoding/base64"
	"encoding/hex"
	"mime"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// TestACLAndClass: the object gets both, however it is written. The staged object gets neither,
// and is removed if the program's condition fails.
func TestACLAndClass(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), false)
	p := w.proxied(t)
	o := w.owner(t)
	const acl, class = types.ObjectCannedACLBucketOwnerFullControl, types.StorageClassReducedRedundancy
	for key, body := range map[string]string{"small": "x", "large": strings.Repeat("x", 9<<20)} {
		_, err := o.put(key, body, func(in *s3.PutObjectInput) { in.ACL, in.StorageClass = acl, class })
		must(t, err)
		_, err = o.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: new(key + " copy"), CopySource: new(w.bucket + "/" + key), ACL: acl, StorageClass: class})
		must(t, err)
		must(t, o.inOnePart(key+" upload", body, func(in *s3.CreateMultipartUploadInput) { in.ACL, in.StorageClass = acl, class }))
	}
	var got []string
	for _, r := range p.Requests() {
		switch a, c := r.Header.Get("X-Amz-Acl"), r.Header.Get("X-Amz-Storage-Class"); {
		case a == string(acl) && c == string(class):
			got = append(got, r.Key)
		case a+c != "":
			t.Errorf("%s has ACL %q and class %q", r.Key, a, c)
		}
	}
	if want := []string{"large", "large copy", "large upload", "small", "small copy", "small upload"}; !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf("%q, want %q", got, want)
	}

	up := o.begin("small")
	_, err := o.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: o.bucket, Key: &up.key, UploadId: &up.id, IfMatch: new(`"other"`), MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{up.part(1, "y")}},
	})
	refused(t, err, "PreconditionFailed", "")
	for l, err := range w.store.List(t.Context(), engine.ListOptions{Prefix: engine.OwnPrefix + "staging/"}) {
		t.Errorf("left behind: %+v, %v", l, err)
	}
}

// TestObjectLock: AWS refuses a part without a digest there, whether it fits in memory or not.
func TestObjectLock(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	for _, size := range []int{engine.MinPart, 9 << 20} {
		w.proxied(t).ObjectLockAsAWS() // with a store that has yet to find out
		o, body := w.owner(t), strings.Repeat("x", size)
		o.Client = s3.New(o.Options(), func(c *s3.Options) { c.RetryMaxAttempts = 3 })
		up := o.begin("k")
		_, err := up.complete(up.part(1, body), up.part(2, body))
		must(t, err)
		o.holds("k", body+body)
	}
}

// TestHeaderValues: they come back as they do from the store. The two clients sign tabs differently.
func TestHeaderValues(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, openLocal(t), true)
	o := w.owner(t)
	open := func(url, access, secret string) *minio.Client {
		c, err := minio.New(strings.TrimPrefix(url, "http://"), &minio.Options{Creds: credentials.NewStaticV4(access, secret, ""), Region: "us-east-1"})
		must(t, err)
		return c
	}
	decoded := func(value string) string {
		text, err := new(mime.WordDecoder).DecodeHeader(value)
		must(t, err)
		return text
	}
	direct, guarded := open(m.URL, m.AccessKey, m.SecretKey), open(o.url, o.key.Access, o.key.Secret)
	for i, value := range []string{`attachment; filename="résumé.pdf"`, "=?UTF-8?B?csOpc3Vtw6k=?=", "a\tb"} {
		key := string(rune('a' + i))
		for name, c := range map[string]*minio.Client{"direct": direct, "put": guarded} {
			_, err := c.PutObject(t.Context(), w.bucket, key+name, strings.NewReader("x"), 1, minio.PutObjectOptions{ContentDisposition: value, UserMetadata: map[string]string{"Name": value}})
			must(t, err)
		}
		_, err := o.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: new(key + "copied"), CopySource: new(w.bucket + "/" + key + "direct")})
		must(t, err)
		must(t, o.inOnePart(key+"uploaded", "x", func(in *s3.CreateMultipartUploadInput) {
			in.ContentDisposition, in.Metadata = &value, map[string]string{"name": value}
		}))
		var want http.Header
		for _, name := range []string{"direct", "put", "copied", "uploaded"} {
			c := guarded
			if name == "direct" {
				c = direct
			}
			info, err := c.StatObject(t.Context(), w.bucket, key+name, minio.StatObjectOptions{})
			must(t, err)
			if want == nil {
				want = info.Metadata
			}
			for _, h := range []string{"Content-Disposition", "X-Amz-Meta-Name"} {
				if got := info.Metadata.Get(h); decoded(got) != decoded(want.Get(h)) || got == "" {
					t.Errorf("%s: %s is %q, want %q", name, h, got, want.Get(h))
				}
			}
		}
	}
}

// TestDefaultEncryptionIsTold: s3cmd and others take an ETag for an MD5 unless the response says KMS.
func TestDefaultEncryptionIsTold(t *testing.T) {
	o := kmsFixture(t, serverstest.SharedMinIO(t)).exclusive(t, "").owner(t)
	if out, err := o.put("k", "bytes"); err != nil || out.ServerSideEncryption != types.ServerSideEncryptionAwsKms {
		t.Errorf("%+v, %v", out, err)
	}
}

func TestNewerChecksums(t *testing.T) {
	o := localFixture(t).exclusive(t, "").owner(t)
	for algorithm, ofABC := range map[string]string{
		"Md5":       "900150983cd24fb0d6963f7d28e17f72",
		"Sha512":    "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f",
		"Xxhash64":  "44bc2cf5ad770999",
		"Xxhash3":   "78af5f94892f3950",
		"Xxhash128": "06b05ab6733a618578af5f94892f3950",
	} {
		sum, err := hex.DecodeString(ofABC)
		must(t, err)
		header := "X-Amz-Checksum-" + algorithm + "=" + base64.StdEncoding.EncodeToString(sum)
		for body, want := range map[string]int{"abc": http.StatusOK, "abd": http.StatusBadRequest} {
			if status := o.tries(t, true, "PUT /bucket/"+algorithm, header, body); status != want {
				t.Errorf("%s of %s: status %d, want %d", algorithm, body, status, want)
			}
		}
		o.holds(algorithm, "abc")
	}
}
