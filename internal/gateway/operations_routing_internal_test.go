package gateway

import (
	"strings"
	"testing"
)

// The requests are those of the S3 API reference, with their optional parameters.
func TestRequestFindsItsOperation(t *testing.T) {
	t.Parallel()
	const (
		write   = "write"
		own     = "own"
		routine = "routine"
	)
	for _, c := range []struct{ name, line, kind string }{
		{"ListBuckets", "GET /?max-buckets&continuation-token&prefix&bucket-region", own},
		{"GetObject", "GET /b/k?versionId&partNumber&response-expires", ""},
		{"HeadObject", "HEAD /b/k?versionId", ""},
		{"GetObjectAttributes", "GET /b/k?attributes&versionId", ""},
		{"GetObjectTagging", "GET /b/k?tagging&versionId", ""},
		{"GetObjectAcl", "GET /b/k?acl&versionId", ""},
		{"GetObjectLegalHold", "GET /b/k?legal-hold&versionId", ""},
		{"GetObjectRetention", "GET /b/k?retention&versionId", ""},
		{"GetObjectAnnotation", "GET /b/k?annotation&annotationName&versionId", ""},
		{"ListObjectAnnotations", "GET /b/k?annotation&versionId&annotation-prefix&max-annotation-results&continuation-token", ""},
		{"PutObject", "PUT /b/k", write},
		{"CopyObject", "PUT /b/k", write},
		{"DeleteObject", "DELETE /b/k", write},
		{"DeleteObject (versionId)", "DELETE /b/k?versionId", write},
		{"DeleteObjects", "POST /b?delete", write},
		{"CreateMultipartUpload", "POST /b/k?uploads", write},
		{"UploadPart", "PUT /b/k?uploadId&partNumber", write},
		{"UploadPartCopy", "PUT /b/k?uploadId&partNumber", write},
		{"CompleteMultipartUpload", "POST /b/k?uploadId", write},
		{"AbortMultipartUpload", "DELETE /b/k?uploadId", own},
		{"ListParts", "GET /b/k?uploadId&max-parts&part-number-marker&encoding-type", ""},
		{"ListMultipartUploads", "GET /b?uploads&prefix&delimiter&encoding-type&max-uploads&key-marker&upload-id-marker", own},
		{"ListObjects", "GET /b?prefix&delimiter&encoding-type&max-keys&marker", own},
		{"ListObjectsV2", "GET /b?list-type=2&continuation-token&start-after&fetch-owner", own},
		{"ListObjectVersions", "GET /b?versions&prefix&delimiter&encoding-type&max-keys&key-marker&version-id-marker", ""},
		{"HeadBucket", "HEAD /b", ""},
		{"GetBucketLifecycleConfiguration", "GET /b?lifecycle&withUpdatedAt", ""},
		{"GetBucketLocation", "GET /b?location", ""},
		{"PutObjectTagging", "PUT /b/k?tagging&versionId", routine},
		{"PutObjectLegalHold", "PUT /b/k?legal-hold&versionId", ""},
		{"PutObjectRetention", "PUT /b/k?retention", ""},
		{"RestoreObject", "POST /b/k?restore", ""},
		{"CreateBucket", "PUT /b", ""},
		{"DeleteBucket", "DELETE /b", ""},
		{"PutBucketCors", "PUT /b?cors", ""},
		{"DeleteBucketCors", "DELETE /b?cors", ""},
		{"PostObject", "POST /b", ""},
		{"SelectObjectContent", "POST /b/k?select&select-type=2", ""},
		{"GetObjectTorrent", "GET /b/k?torrent", ""},
	} {
		req := requestOf(c.line, "")
		if strings.Contains(c.name, "Copy") {
			req.Header.Set(copySource, "b/source")
		}
		if err := req.parse(""); err != nil {
			t.Fatal(err)
		}
		op := req.find()
		if op == nil || op.name != c.name || op.write != (c.kind == write) || op.own != (c.kind == own) || op.routine != (c.kind == routine) {
			t.Errorf("%s: got %+v, want %s as %q", c.line, op, c.name, c.kind)
		}
	}
}

func TestEveryOperationHasAHandler(t *testing.T) {
	t.Parallel()
	for _, op := range operations {
		if op.serve == nil {
			t.Errorf("%s has none", op.name)
		}
	}
}
