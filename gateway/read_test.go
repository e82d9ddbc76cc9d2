package gateway_test

import (
	"strings"
	"testing"
)

// MinIO does not recognise a subresource whose value has a line break. It would list the bucket
// with its tombstones and s3fence's own objects, or send the object.
func TestReadsKeepTheirSubresource(t *testing.T) {
	_, _, o := deposedAndNewer(t)
	for path, document := range map[string]string{"?location": "<LocationConstraint", "?versions": "<ListVersionsResult", "/k?tagging": "<Tagging"} {
		if status, said := o.ask(t, "GET", path+"=%0A", ""); !strings.Contains(said, document) {
			t.Errorf("%s: %d %s", path, status, said)
		}
	}
}
