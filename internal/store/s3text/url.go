package s3text

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"

	"github.com/s3fence/s3fence/internal/base/redact"
)

// IsURL reports whether s begins like an S3 URL.
func IsURL(s string) bool { return strings.HasPrefix(s, "s3://") }

// ErrCredentials refuses a URL such as s3://KEY:SECRET@BUCKET, which some other tools accept.
var ErrCredentials = errors.New("a URL contains credentials or a query, not shown here: " +
	"remove that part, and put credentials in the environment or an AWS profile")

// ParseURL splits s3://BUCKET/KEY. The bucket may be the ARN of an access point.
// Nothing is decoded or cleaned.
func ParseURL(s string) (bucket, key string, err error) {
	if shown := redact.URL(s); shown != s {
		return "", "", fmt.Errorf("%s: %w", shown, ErrCredentials)
	}
	rest, ok := strings.CutPrefix(s, "s3://")
	if !ok {
		return "", "", fmt.Errorf("%q is not s3://BUCKET/KEY", s)
	}
	if arn.IsARN(rest) {
		return parseARN(s, rest)
	}
	bucket, key, _ = strings.Cut(rest, "/")
	switch {
	case bucket == "":
		return "", "", fmt.Errorf("%q names no bucket", s)
	case strings.ContainsFunc(bucket, func(r rune) bool { return r == ' ' || !strconv.IsPrint(r) }):
		return "", "", fmt.Errorf("%+q has white space or an invisible character in the name of its bucket", s)
	case strings.HasPrefix(bucket, "arn:"):
		return "", "", fmt.Errorf("%q has an incomplete ARN: an access point's is arn:aws:s3:REGION:ACCOUNT:accesspoint/NAME, followed by /KEY", s)
	}
	return bucket, key, nil
}

// parseARN separates an access point's ARN from the key after it. How many slashes an
// ARN contains depends on its kind. ARNs of anything that can't hold a fence are
// refused.
func parseARN(url, text string) (bucket, key string, err error) {
	a, err := arn.Parse(text)
	if err != nil {
		return "", "", fmt.Errorf("%q: %v", url, err)
	}
	switch {
	case a.Service == "s3-object-lambda":
		return "", "", fmt.Errorf("%q is an Object Lambda access point, which can only be read and changes what it reads: "+
			"name the bucket or access point behind it", url)
	case a.Service == "s3-outposts":
		return "", "", fmt.Errorf("%q is on Outposts, where S3 has no conditional writes: a guarded write can't be made there", url)
	case a.Service != "s3":
		return "", "", fmt.Errorf("%q is an ARN of the service %q, not of S3", url, a.Service)
	}
	resource, isAccessPoint := strings.CutPrefix(a.Resource, "accesspoint")
	if !isAccessPoint || resource == "" || (resource[0] != '/' && resource[0] != ':') {
		return "", "", fmt.Errorf("%q is not the ARN of an access point: name a bucket as s3://BUCKET/KEY", url)
	}
	name, key, _ := strings.Cut(resource[1:], "/")
	switch {
	case name == "" || strings.Contains(name, ":"):
		return "", "", fmt.Errorf("%q names no access point: its ARN is arn:aws:s3:REGION:ACCOUNT:accesspoint/NAME, followed by /KEY", url)
	case a.Region == "":
		return "", "", fmt.Errorf("%q is a multi-region access point: it leads to several buckets, which share no high-water mark; "+
			"name one bucket or its access point", url)
	}
	a.Resource = "accesspoint" + resource[:1] + name
	return a.String(), key, nil
}
