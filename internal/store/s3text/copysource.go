package s3text

import (
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
)

// CopySource returns the x-amz-copy-source header for an object. The bucket may be the ARN of an
// access point. Every byte of the key that a store could misread is escaped, including +.
func CopySource(bucket, key, versionID string) string {
	if arn.IsARN(bucket) {
		bucket = strings.Replace(bucket, ":accesspoint:", ":accesspoint/", 1) + "/object"
	}
	header := bucket + "/" + strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(key))
	if versionID != "" {
		header += "?versionId=" + url.QueryEscape(versionID)
	}
	return header
}
