package gateway_test

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// TestChangesWriteNothing: MinIO takes some requests for other operations, if they have these headers.
func TestChangesWriteNothing(t *testing.T) {
	for name, c := range map[string]struct{ method, path, header string }{
		"retention":  {http.MethodPut, "/k?retention", "X-Amz-Copy-Source"},
		"legal hold": {http.MethodPut, "/k?legal-hold", "X-Amz-Copy-Source"},
		"bucket":     {http.MethodDelete, "", "X-Minio-Force-Delete"},
	} {
		t.Run(name, func(t *testing.T) {
			w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), false)
			late := w.owner(t, func(o *gateway.Options) { o.AllowBucketChanges = true })
			_, err := late.put("source", "late")
			must(t, err)
			o := w.owner(t)
			_, err = o.put("k", "newer")
			must(t, err)
			value := map[string]string{"X-Amz-Copy-Source": w.bucket + "/source", "X-Minio-Force-Delete": "true"}[c.header]
			if status, text := late.ask(t, c.method, c.path, "", c.header, value); status != http.StatusNotImplemented {
				t.Errorf("status %d, want 501: %s", status, text)
			}
			o.holds("k", "newer")
		})
	}
}

func allowChanges(o *gateway.Options) { o.AllowBucketChanges = true }

// fencedOutAndNewer returns two owners on MinIO. The newer one has written "newer" to k.
func fencedOutAndNewer(t *testing.T) (w *gatewayFixture, late, newer *owner) {
	t.Helper()
	w = minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	late = w.owner(t, allowChanges)
	newer = w.owner(t)
	must(t, ok(newer.put("k", "newer")))
	return w, late, newer
}

// MinIO does not recognise a subresource whose value has a line break, and serves a plain PUT or DELETE.
func TestChangesKeepTheirSubresource(t *testing.T) {
	for _, request := range []string{"PUT tagging", "PUT acl", "PUT retention", "PUT legal-hold", "DELETE tagging"} {
		t.Run(request, func(t *testing.T) {
			_, late, newer := fencedOutAndNewer(t)
			method, sub, _ := strings.Cut(request, " ")
			late.ask(t, method, "/k?"+sub+"=%0A", "")
			newer.holds("k", "newer")
		})
	}
}

// The same holds for the store's id of an upload, which a program can alter.
func TestAbortDeletesNoObject(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true).exclusive(t, "")
	id, err := base64.RawURLEncoding.DecodeString(w.owner(t).begin("k").id)
	must(t, err)
	text := regexp.MustCompile(`"u":"[^"]*"`).ReplaceAll(id[8:], []byte(`"u":"\n"`))
	sum := sha256.Sum256(text)
	o := w.owner(t)
	must(t, ok(o.put("k", "kept")))
	if status, said := o.ask(t, "DELETE", "/k?uploadId="+base64.RawURLEncoding.EncodeToString(append(sum[:8], text...)), ""); status != 404 {
		t.Errorf("%d %s, want 404", status, said)
	}
	o.holds("k", "kept")
}

func TestChangesSpareTheScopeFence(t *testing.T) {
	o := localFixture(t).owner(t, allowChanges)
	path := "/" + engine.ScopeFenceKey("", o.token.Scope()) + "?tagging"
	if status, said := o.ask(t, "PUT", path, "<Tagging><TagSet><Tag><Key>expire</Key><Value>yes</Value></Tag></TagSet></Tagging>"); status != 403 {
		t.Errorf("%d %s, want 403", status, said)
	}
}

// A headerTap answers in place of the store, and notes the query and the names of the headers.
type headerTap struct{ names chan []string }

func (h headerTap) RoundTrip(r *http.Request) (*http.Response, error) {
	h.names <- append([]string{r.URL.RawQuery}, slices.Sorted(maps.Keys(r.Header))...)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestChangesCarryOnlyListedHeaders(t *testing.T) {
	w, tap := localFixture(t), headerTap{make(chan []string, 2)}
	w.forward = tap
	o := w.owner(t, allowChanges, func(o *gateway.Options) { o.Scopes = nil }) // the tap sets no time limits
	status, said := o.ask(t, "PUT", "/k?acl=%0A", "", "X-Amz-Acl", "private", "X-Amz-Grant-Read", "id=1",
		"X-Minio-Source-Mtime", "1", "X-Http-Method-Override", "DELETE", "X_amz_copy_source", "bucket/other")
	if status != 200 {
		t.Fatalf("%d %s", status, said)
	}
	if got, want := <-tap.names, []string{"acl=", "Content-Md5", "X-Amz-Acl", "X-Amz-Grant-Read"}; !slices.Equal(got, want) {
		t.Errorf("the store got %q, want %q", got, want)
	}
	if status, said := o.ask(t, "PUT", "/k?acl", "", "X-Amz-Not-Invented-Yet", "1"); status != 501 {
		t.Errorf("%d %s, want 501", status, said)
	}
}

// MinIO unpacks an archive with this metadata, and writes its files without a condition.
func TestNoArchiveIsUnpacked(t *testing.T) {
	const extract = "snowball-auto-extract"
	var archive strings.Builder
	files := tar.NewWriter(&archive)
	must(t, files.WriteHeader(&tar.Header{Name: "k", Size: 4}))
	must(t, ok(files.Write([]byte("late"))))
	must(t, files.Close())
	t.Run("repeated metadata", func(t *testing.T) {
		_, _, o := fencedOutAndNewer(t)
		o.ask(t, "PUT", "/a.tar?x-amz-meta-"+extract+"=&x-amz-meta-"+extract+"=true", archive.String())
		o.holds("k", "newer")
	})
	t.Run("a copy", func(t *testing.T) {
		w, _, o := fencedOutAndNewer(t)
		up, err := w.store.CreateUpload(t.Context(), "a.tar", engine.UploadRequest{Headers: engine.Headers{Metadata: map[string]string{extract: "true"}}})
		must(t, err)
		part, err := w.store.UploadPart(t.Context(), up, 1, engine.Bytes([]byte(archive.String())))
		must(t, err)
		must(t, ok(w.store.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{part}})))
		err = o.copy("a.tar", "b.tar")
		o.holds("k", "newer")
		refused(t, err, "InvalidArgument", extract)
	})
}

// TestTagsAndACLs: they reach the store with an expiry, and only from the owner.
func TestTagsAndACLs(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), nil, true)
	p := w.proxied(t)
	w.plain(t, "out/k", "unfenced")
	w.plain(t, "input", "unfenced")
	o := w.exclusive(t, "out/").owner(t, func(o *gateway.Options) { o.Scopes[0].Prefix = "out/" })
	tag := func(key, value string) error {
		_, err := o.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
			Bucket: o.bucket, Key: &key, Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("t"), Value: &value}}},
		})
		return err
	}
	p.ClearRequests()
	must(t, tag("out/k", "owner"))
	_, err := o.PutObjectAcl(t.Context(), &s3.PutObjectAclInput{Bucket: o.bucket, Key: new("out/k"), ACL: types.ObjectCannedACLPrivate})
	must(t, err)
	changes := 0
	for _, r := range p.Requests() {
		if r.Method == http.MethodPut && r.Key == "out/k" && strings.Contains(r.Query, "X-Amz-Expires=") && r.Header.Get("Content-Md5") != "" {
			changes++
		}
	}
	if changes != 2 {
		t.Errorf("%d changes had an expiry and a digest, want 2", changes)
	}
	refused(t, tag("input", "outside"), "AccessDenied", "no fencing token")
	refused(t, tag("out/none", "missing"), "NoSuchKey", "")
	_, err = o.PutObjectRetention(t.Context(), &s3.PutObjectRetentionInput{
		Bucket: o.bucket, Key: new("out/k"), Retention: &types.ObjectLockRetention{Mode: types.ObjectLockRetentionModeGovernance, RetainUntilDate: new(time.Now())},
	})
	refused(t, err, "AccessDenied", "changes the bucket")
	must(t, o.guard.Release(t.Context()))
	w.owner(t)
	refused(t, tag("out/k", "late"), "PreconditionFailed", "claimed with 2")
	if tags, err := w.store.Tags(t.Context(), "out/k", ""); err != nil || tags["t"] != "owner" {
		t.Errorf("%v, %v", tags, err)
	}
}
