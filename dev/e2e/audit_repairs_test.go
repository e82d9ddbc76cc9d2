package e2e

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// TestAuditRepairs runs each repair of audit.md on the state that causes its finding. Each script has its own
// table, and a versioned bucket $B without KMS.
func TestAuditRepairs(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	scripts, err := filepath.Glob("testdata/audit/*.txtar")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("found no scripts: %v", err)
	}
	o := &operated{minio: serverstest.SharedMinIONoKMS(t)}
	proxy := proxyTo(t, o.proxy(t))
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Header.Get("X-Amz-Meta-Customer-Key") != "" { // stands in for SSE-C, which needs TLS
			r.StatusCode = http.StatusBadRequest
		}
		return nil
	}
	front := withoutMetadata(t, serverstest.At(o.minio, listenWith(t, proxy)))
	for _, script := range scripts {
		bucket := serverstest.Name(t)
		if err := o.makeBucket(bucket, true); err != nil {
			t.Fatal(err)
		}
		proven.At(t, o.minio, bucket, front.URL)
		env := serverEnv(front, serverstest.SharedDynalite(t))
		env["B"] = "s3://" + bucket
		env["S3FENCE_ISSUER"] = "dynamodb://" + bucket
		p := scriptParams(env)
		p.Files = []string{script}
		p.Cmds["age"] = o.age
		p.Cmds["recopy"] = o.recopy
		p.Cmds["undo"] = o.undo
		p.Cmds["abandon"] = o.abandon
		p.Cmds["fence"] = func(ts *testscript.TestScript, _ bool, args []string) { setFence(ts, o.minio, args) }
		testscript.Run(t, p)
	}
}

// versions lists the versions and delete markers of the object at url, newest first.
func (o *operated) versions(ts *testscript.TestScript, url string) *s3.ListObjectVersionsOutput {
	bucket, key, err := parseURL(url)
	ts.Check(err)
	list, err := serverstest.S3Client(o.minio).ListObjectVersions(context.Background(), &s3.ListObjectVersionsInput{Bucket: &bucket, Prefix: &key})
	ts.Check(err)
	return list
}

// recopy URL N [NAME=VALUE...] copies version N of an object over it, bypassing s3fence, and sets this metadata.
// The current version is 0, and the oldest is -1.
func (o *operated) recopy(ts *testscript.TestScript, _ bool, args []string) {
	list := o.versions(ts, args[0])
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	if n < 0 {
		n += len(list.Versions)
	}
	v := list.Versions[n]
	c := serverstest.S3Client(o.minio)
	obj, err := c.GetObject(context.Background(), &s3.GetObjectInput{Bucket: list.Name, Key: v.Key, VersionId: v.VersionId})
	ts.Check(err)
	defer obj.Body.Close()
	body, err := io.ReadAll(obj.Body)
	ts.Check(err)
	for _, arg := range args[2:] {
		name, value, _ := strings.Cut(arg, "=")
		obj.Metadata[name] = value
	}
	_, err = c.PutObject(context.Background(), &s3.PutObjectInput{Bucket: list.Name, Key: v.Key, Body: bytes.NewReader(body), Metadata: obj.Metadata})
	ts.Check(err)
}

// undo URL permanently deletes an object's current version or delete marker.
func (o *operated) undo(ts *testscript.TestScript, _ bool, args []string) {
	list := o.versions(ts, args[0])
	v := list.Versions[0]
	id := v.VersionId
	if !*v.IsLatest {
		id = list.DeleteMarkers[0].VersionId
	}
	_, err := serverstest.S3Client(o.minio).DeleteObject(context.Background(), &s3.DeleteObjectInput{Bucket: list.Name, Key: v.Key, VersionId: id})
	ts.Check(err)
}

// abandon URL starts a multipart upload.
func (o *operated) abandon(ts *testscript.TestScript, _ bool, args []string) {
	bucket, key, err := parseURL(args[0])
	ts.Check(err)
	_, err = serverstest.S3Client(o.minio).CreateMultipartUpload(context.Background(), &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
	ts.Check(err)
}
