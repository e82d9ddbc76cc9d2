package gateway_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
)

// The checksums are Python's: zlib.crc32 of all bytes, and of the two parts' checksums.
func TestWholeChecksum(t *testing.T) {
	o := localFixture(t).owner(t)
	for _, tt := range []struct {
		sum  string
		size int64
		code string
	}{
		{"AAAAAA==", guard.MinPart + 1, "BadDigest"},
		{"rBxv8Q==", 7, "InvalidRequest"},
		{"rBxv8Q==", guard.MinPart + 1, ""},
		{"dYPmEQ==-2", guard.MinPart + 1, ""},
	} {
		up := o.begin("k")
		var parts []types.CompletedPart
		for i, body := range []string{strings.Repeat("a", guard.MinPart), "b"} {
			n := new(int32(i + 1))
			out, err := o.UploadPart(t.Context(), &s3.UploadPartInput{
				Bucket: o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: n, Body: strings.NewReader(body), ChecksumAlgorithm: types.ChecksumAlgorithmCrc32,
			})
			if err != nil {
				t.Fatal(err)
			}
			parts = append(parts, types.CompletedPart{ETag: out.ETag, PartNumber: n})
		}
		_, err := o.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
			Bucket: o.bucket, Key: &up.key, UploadId: &up.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}, ChecksumCRC32: &tt.sum, MpuObjectSize: &tt.size,
		})
		if tt.code != "" {
			refused(t, err, tt.code, "")
			_, err = o.get("k")
			refused(t, err, "NoSuchKey", "")
		} else if err != nil {
			t.Errorf("%s: %v", tt.sum, err)
		}
	}
}
