package gateway_test

import (
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/localstack/faultproxy"
)

// A copy is one request on S3, and several here. The program's attempts are not spent on those. If the
// store goes on throttling, the program learns why, since SDKs wait longer after SlowDown.
func TestThrottledSourceOfACopy(t *testing.T) {
	t.Parallel()
	w, network := behindProxy(t)
	o := w.owner(t)
	must(t, ok(o.put("source", "A")))
	throttle := func(method, query string, times int) {
		slowDown := faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusServiceUnavailable}
		network.Add(faultproxy.Rule{Method: method, Key: "source", Query: query, Times: times, Fault: slowDown})
	}

	throttle(http.MethodGet, "tagging", 1)
	throttle(http.MethodGet, "!tagging", 1)
	must(t, o.copy("source", "copy"))
	o.holds("copy", "A")

	up, err := o.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: o.bucket, Key: new("parts")})
	must(t, err)
	throttle(http.MethodHead, "", 1)
	must(t, ok(o.UploadPartCopy(t.Context(), &s3.UploadPartCopyInput{
		Bucket: o.bucket, Key: up.Key, UploadId: up.UploadId, PartNumber: new(int32(1)), CopySource: new(*o.bucket + "/source"),
	})))
	if unused := network.Unused(); len(unused) > 0 {
		t.Fatalf("no request met\n%s", unused)
	}

	throttle(http.MethodGet, "", faultproxy.Forever)
	refused(t, o.copy("source", "copy"), "SlowDown", "throttled")
}

// TestCopyOntoItself: new tags are a change, as on MinIO.
func TestCopyOntoItself(t *testing.T) {
	w := localFixture(t)
	o := w.owner(t)
	must(t, o.writes("k"))
	in := &s3.CopyObjectInput{Bucket: o.bucket, Key: new("k"), CopySource: new("bucket/k")}
	_, err := o.CopyObject(t.Context(), in)
	refused(t, err, "InvalidRequest", "nothing would change")
	in.TaggingDirective, in.Tagging = types.TaggingDirectiveReplace, new("t=1")
	_, err = o.CopyObject(t.Context(), in)
	must(t, err)
	if tags, err := w.store.Tags(t.Context(), "k", ""); err != nil || tags["t"] != "1" {
		t.Errorf("%v, %v", tags, err)
	}
}
