package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// writes puts each key, or deletes it if it begins with a minus. It returns the last error.
func (o *owner) writes(keys ...string) (err error) {
	o.t.Helper()
	for _, key := range keys {
		if err != nil {
			o.t.Fatal(err)
		}
		if key, deletes := strings.CutPrefix(key, "-"); deletes {
			_, err = o.DeleteObject(o.t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: &key})
		} else {
			_, err = o.put(key, o.token.String())
		}
	}
	return err
}

// TestFileBecomesFolder: the folder is listed, or the program gets an error. So does the next job.
func TestFileBecomesFolder(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		for _, keys := range [][]string{{"d/a", "-d/a", "d/a/b/c"}, {"d/a/b/c"}, {"e", "e/f", "-e"}} {
			switch err := w.owner(t).writes(keys...); {
			case w.profile != nil: // MinIO
				refused(t, err, "FolderNotListed", "another name")
			case err != nil:
				t.Errorf("%q: %v", keys, err)
			}
		}
	})
}

func TestConditionalReadOfDeleted(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		if err := o.writes("live", "gone", "-gone"); err != nil {
			t.Fatal(err)
		}
		for _, tt := range []struct {
			in   s3.GetObjectInput
			live string
		}{
			{s3.GetObjectInput{Range: new("bytes=1000-")}, "InvalidRange"},
			{s3.GetObjectInput{IfMatch: new(`"other"`)}, "PreconditionFailed"},
			{s3.GetObjectInput{IfModifiedSince: new(time.Now().Add(time.Hour))}, "NotModified"},
		} {
			for key, code := range map[string]string{"live": tt.live, "gone": "NoSuchKey"} {
				tt.in.Bucket, tt.in.Key = o.bucket, &key
				_, err := o.GetObject(t.Context(), &tt.in)
				refused(t, err, code, "")
			}
		}
	})
}

// The checksums are Python's: zlib.crc32 of all bytes, and of the two parts' checksums.
func TestWholeChecksum(t *testing.T) {
	o := localWorld(t).owner(t)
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

// TestSlowDownSaysWhy: the next job learns when a new process can write, too.
func TestSlowDownSaysWhy(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true)
	if _, err := w.owner(t).put("k", strings.Repeat("x", 20<<20)); err != nil {
		t.Fatal(err)
	}
	err := w.owner(t).writes("k")
	for _, says := range []string{"it was uploaded in parts", "for a new process", "KMS"} {
		refused(t, err, "SlowDown", says)
	}
}
