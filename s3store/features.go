package s3store

import (
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// features names what a write needs besides storing bytes, since a 501 does not say what
// is missing.
func features(req engine.PutRequest) string {
	return strings.Join(append(conditionFeature(req.Condition), headerFeatures(req.SSE, req.Headers, req.Tags)...), ", ")
}

func conditionFeature(c engine.Condition) []string {
	if c.Absent() {
		return []string{"If-None-Match"}
	}
	return []string{"If-Match"}
}

func headerFeatures(sse string, h engine.Headers, tags map[string]string) []string {
	var f []string
	if sse != "" {
		f = append(f, "encryption "+sse)
	}
	if h.StorageClass != "" {
		f = append(f, "storage class "+h.StorageClass)
	}
	if h.WebsiteRedirect != "" {
		f = append(f, "website redirect")
	}
	if h.ACL != "" {
		f = append(f, "ACL "+h.ACL)
	}
	if len(tags) > 0 {
		f = append(f, "tags")
	}
	return f
}

// uploadFeatures is features for the beginning of a multipart upload.
func uploadFeatures(req engine.UploadRequest) string {
	f := append([]string{"multipart upload"}, headerFeatures(req.SSE, req.Headers, req.Tags)...)
	if req.Checksum != "" {
		f = append(f, "full-object "+req.Checksum)
	}
	return strings.Join(f, ", ")
}

// completeFeatures is features for the end of a multipart upload.
func completeFeatures(req engine.CompleteRequest) string {
	f := append(conditionFeature(req.Condition), "multipart upload")
	if req.Checksum.Value != "" {
		f = append(f, "full-object "+req.Checksum.Algorithm)
	}
	return strings.Join(f, ", ")
}
