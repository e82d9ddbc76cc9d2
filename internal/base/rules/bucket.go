package rules

import "strings"

// IsDirectoryBucket reports whether name is that of a directory bucket (S3 Express One Zone), or of an access point
// to one.
func IsDirectoryBucket(name string) bool {
	return strings.HasSuffix(name, "--x-s3") || strings.HasSuffix(name, "--xa-s3")
}
