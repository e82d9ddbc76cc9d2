package s3store

import (
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// The copy of an ordinary object asks for STANDARD, which a directory bucket would answer with 400.
func TestDirectoryBucketIsNotAskedForStandard(t *testing.T) {
	for _, c := range []struct{ bucket, asked, sent string }{
		{"bucket", "STANDARD", "STANDARD"},
		{"bucket--euc1-az1--x-s3", "STANDARD", ""},
		{"bucket--euc1-az1--x-s3", "EXPRESS_ONEZONE", "EXPRESS_ONEZONE"},
	} {
		if sent := (bucket{name: c.bucket}).storageClass(guard.Headers{StorageClass: c.asked}); sent != c.sent {
			t.Errorf("%s is sent %q for %s", c.bucket, sent, c.asked)
		}
	}
}
