package realservers

import (
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
)

// A scope that was created with S3FENCE_NO_PROOF, as on a mock server, has no profile.
func TestWorkerOnAnUntestedStore(t *testing.T) {
	t.Parallel()
	m := newMirror(t, false)
	f := m.deploy(putBytes)
	_, err := m.plain.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &m.bucket, Key: new(".s3fence/profile.json")})
	m.check(err)

	_, err = f.deliver("a")
	for _, want := range []string{"s3fence doctor --save s3://" + m.bucket + ";", "fencetest.Bucket(t, client)"} {
		if !errors.Is(err, guard.ErrStoreUnsafe) || strings.Count(err.Error(), want) != 1 {
			t.Errorf("got %v, want a refusal with %q", err, want)
		}
	}
}
