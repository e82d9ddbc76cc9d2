package gateway_test

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func TestMetadataNamesThatHTTPAllows(t *testing.T) {
	want := map[string]string{"source%20file": "a.csv", "!#$&'*+^`|~": "all"}
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		must(t, ok(o.put("put", "A", func(in *s3.PutObjectInput) { in.Metadata = want })))
		must(t, o.inOnePart("parts", "B", func(in *s3.CreateMultipartUploadInput) { in.Metadata = want }))
		must(t, o.copy("put", "copy"))
		for _, key := range []string{"put", "parts", "copy"} {
			got, err := o.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: o.bucket, Key: &key})
			must(t, err)
			if delete(got.Metadata, "md5chksum"); !maps.Equal(got.Metadata, want) {
				t.Errorf("%s has %v", key, got.Metadata)
			}
		}
		// The gateway still finds tombstones, although MinIO's listing with metadata is now malformed XML.
		w.bury(t, "gone")
		if status, body := w.reader(t).ask(t, http.MethodGet, "?list-type=2", ""); status != http.StatusOK || strings.Count(body, "<Key>") != 3 {
			t.Errorf("the listing: %d %s", status, body)
		}
		// Only a query can carry a name that no header can.
		if status, body := o.ask(t, http.MethodPut, "/other?X-Amz-Meta-a%20b=c", "C"); status != http.StatusBadRequest {
			t.Errorf("a name with a space: %d %s", status, body)
		}
	})
}
