package gateway_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// proxied puts a proxy between the world's gateways and MinIO.
func (w *world) proxied(t *testing.T) *faultproxy.Proxy {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	p := proxyTo(t, m.URL, nil)
	c := serverstest.S3Client(serverstest.At(m, p.URL()))
	w.store, w.forward = s3store.New(c, w.bucket, nil), s3store.NewForwarder(c, w.bucket, nil)
	return p
}

// TestACLAndClass: the object gets both, however it is written. The staged object gets neither,
// and is removed if the program's condition fails.
func TestACLAndClass(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), false)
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
	for l, err := range w.store.List(t.Context(), guard.ListOptions{Prefix: guard.OwnPrefix + "staging/"}) {
		t.Errorf("left behind: %+v, %v", l, err)
	}
}

// TestSmallAfterLargePut: a PutObject says its size, so the next job is not put off for 20 hours.
func TestSmallAfterLargePut(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true)
	_, err := w.owner(t).put("k", strings.Repeat("x", 9<<20))
	must(t, err)
	next := w.owner(t)
	info, err := next.guard.Stat(t.Context(), "k")
	must(t, err)
	_, err = next.guard.Put(t.Context(), next.token, "k", guard.Bytes(nil), nil)
	if r, ok := errors.AsType[*guard.Refusal](err); !ok || r.NewProcessFrom.IsZero() || r.NewProcessFrom.Sub(info.Date) > time.Hour+8*time.Minute {
		t.Errorf("%v, want it possible an hour and 7.5 minutes after the upload began", err)
	}
}
