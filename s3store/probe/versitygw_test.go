package probe_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store/probe"
)

// A real store that must fail: it reads an object and its metadata separately.
func TestVersitygw(t *testing.T) {
	c := serverstest.S3Client(serverstest.Versitygw(t, "posix", "--versioning-dir", t.TempDir(), t.TempDir()))
	for name, versions := range map[string][]types.BucketVersioningStatus{
		"plain": nil, "versions": {types.BucketVersioningStatusEnabled},
	} {
		t.Run(name, func(t *testing.T) {
			b := bucket(t, c, versions...)
			r := run(t, c, b, nil)
			if r.Verdict != probe.Fail {
				t.Errorf("it is a %s", r.Verdict)
			}
		})
	}
}
