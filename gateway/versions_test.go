package gateway_test

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

func (w *world) keepVersions(t *testing.T) {
	must(t, ok(serverstest.S3Client(serverstest.SharedMinIO(t)).PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &w.bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	})))
}

// TestVersionsInResponses: each write names the version that the store lists for it.
func TestVersionsInResponses(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), nil, true)
	w.keepVersions(t)
	o, ctx := w.exclusive(t, "").owner(t), t.Context()
	is := func(what string, key string, id *string, marker *bool) {
		t.Helper()
		for l, err := range w.store.List(ctx, guard.ListOptions{Prefix: key, Versions: true}) {
			if must(t, err); id == nil || *id != l.ID || l.DeleteMarker != (marker != nil && *marker) {
				t.Errorf("%s: version %v, marker %v; the store has %+v", what, id, marker, l)
			}
			break
		}
	}
	must(t, o.writes("source"))
	copied, err := o.CopyObject(ctx, &s3.CopyObjectInput{Bucket: o.bucket, Key: new("copy"), CopySource: new(w.bucket + "/source")})
	must(t, err)
	is("copy", "copy", copied.VersionId, nil)
	is("its source", "source", copied.CopySourceVersionId, nil)
	up := o.begin("k")
	completed, err := up.complete(up.part(1, "part"))
	must(t, err)
	is("completion", "k", completed.VersionId, nil)
	deleted, err := o.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: o.bucket, Key: new("k")})
	must(t, err)
	is("delete", "k", deleted.VersionId, deleted.DeleteMarker)
	many, err := o.deleteAll("copy")
	must(t, err)
	is("deletes", "copy", many.Deleted[0].DeleteMarkerVersionId, many.Deleted[0].DeleteMarker)
}

// TestNullVersion: it is the object only in a bucket that never kept versions.
func TestNullVersion(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "")
	o := w.owner(t)
	deletes := func() (one, many int) {
		must(t, ok(o.put("one", "kept")))
		must(t, ok(o.put("many", "kept")))
		one, _ = o.ask(t, "DELETE", "/one?versionId=null", "")
		many, _ = o.ask(t, "POST", "?delete", "<Delete><Object><Key>many</Key><VersionId>null</VersionId></Object></Delete>")
		return one, many
	}
	if one, many := deletes(); one != 204 || many != 200 {
		t.Errorf("without versions: %d and %d", one, many)
	}
	o.lacks(t, "one")
	o.lacks(t, "many")
	w.keepVersions(t)
	if one, many := deletes(); one != 403 || many != 403 {
		t.Errorf("with versions: %d and %d", one, many)
	}
	o.holds("one", "kept")
	o.holds("many", "kept")
}

// TestAnswersOfS3: conditions and errors for which S3's clients expect a particular answer.
func TestAnswersOfS3(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		put, err := o.put("k", "first")
		must(t, err)
		must(t, o.writes("gone", "-gone"))
		part, source := "/up?partNumber=1&uploadId="+o.begin("up").id, w.bucket+"/k"
		for _, tt := range []struct {
			method, path string
			headers      []string
			status       int
			code         string
		}{
			{"PUT", "/k", []string{"If-None-Match", *put.ETag}, 412, "PreconditionFailed"},
			{"PUT", "/k", []string{"If-Match", `"other", ` + *put.ETag, "If-None-Match", `"other"`}, 200, ""},
			{"PUT", "/new", []string{"If-None-Match", `"other"`}, 200, ""},
			{"PUT", "/gone", []string{"If-Match", "*"}, 404, "NoSuchKey"},
			{"DELETE", "/new", []string{"If-Match", "*"}, 204, ""},
			{"PUT", "/tagged", []string{"X-Amz-Tagging", strings.Repeat("k", 129) + "=v"}, 400, "InvalidTag"},
			{"PUT", part, []string{"X-Amz-Copy-Source", source, "X-Amz-Copy-Source-Range", "0-2"}, 400, "InvalidArgument"},
			{"PUT", "/copy", []string{"X-Amz-Copy-Source", "missing/k"}, 404, "NoSuchBucket"},
			{"PUT", "/copy", []string{"X-Amz-Copy-Source", source, "X-Amz-Copy-Source-If-None-Match", "*"}, 412, "PreconditionFailed"},
			{"PUT", "/copy", []string{"X-Amz-Copy-Source", source, "X-Amz-Copy-Source-If-Match", "*"}, 200, ""},
			{"PUT", "", nil, 409, "BucketAlreadyOwnedByYou"},
		} {
			if status, said := o.ask(t, tt.method, tt.path, "body", tt.headers...); status != tt.status || !strings.Contains(said, tt.code) {
				t.Errorf("%s %.20s %.60q: %d %s, want %d %s", tt.method, tt.path, tt.headers, status, said, tt.status, tt.code)
			}
		}
		o.holds("copy", "body")
		o.lacks(t, "new")

		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, o.url+"/"+w.bucket+"/missing", nil)
		must(t, err)
		resp := o.do(t, r)
		said, err := io.ReadAll(resp.Body)
		if id := resp.Header.Get("X-Amz-Request-Id"); err != nil || !strings.Contains(string(said), "<RequestId>"+id+"<") {
			t.Errorf("the response to request %s: %s, %v", id, said, err)
		}
	})
}

// TestETagForJava: the SDK for Java fails a PutObject without a checksum unless its ETag is the
// MD5 of the body. The program may then use that ETag in a condition.
func TestETagForJava(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.exclusive(t, "").owner(t)
		etag := ""
		for _, size := range []int{6 << 20, 9 << 20, 1} {
			body := strings.Repeat("x", size)
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, o.url+"/"+w.bucket+"/k", strings.NewReader(body))
			must(t, err)
			if r.Header.Set("User-Agent", "aws-sdk-java/2.29.52 md/io#sync"); etag != "" {
				r.Header.Set("If-Match", etag)
			}
			resp, old := o.do(t, r), etag
			if etag = resp.Header.Get("ETag"); etag != fmt.Sprintf(`"%x"`, md5.Sum([]byte(body))) {
				t.Fatalf("%d bytes: %s, ETag %s", size, resp.Status, etag)
			}
			same, _ := o.ask(t, "HEAD", "/k", "", "If-Match", etag)
			copied, _ := o.ask(t, "PUT", "/copy", "", "X-Amz-Copy-Source", w.bucket+"/k", "X-Amz-Copy-Source-If-Match", etag)
			if other, _ := o.ask(t, "HEAD", "/k", "", "If-Match", old); same != 200 || copied != 200 || old != "" && other != 412 {
				t.Errorf("%d bytes: %d and %d for its ETag, %d for the one before", size, same, copied, other)
			}
		}
	})
}

// TestDefaultEncryptionIsTold: s3cmd and others take an ETag for an MD5 unless the response says KMS.
func TestDefaultEncryptionIsTold(t *testing.T) {
	o := kmsWorld(t, serverstest.SharedMinIO(t)).exclusive(t, "").owner(t)
	if out, err := o.put("k", "bytes"); err != nil || out.ServerSideEncryption != types.ServerSideEncryptionAwsKms {
		t.Errorf("%+v, %v", out, err)
	}
}

// TestStoreRejectsTags: the program gets the store's own code.
func TestStoreRejectsTags(t *testing.T) {
	o := minioWorld(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "").owner(t)
	must(t, o.writes("k"))
	refused(t, ok(o.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
		Bucket: o.bucket, Key: new("k"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new(strings.Repeat("k", 129)), Value: new("v")}}},
	})), "InvalidTag", "")
}
