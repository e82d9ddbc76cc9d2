package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"

	"github.com/s3fence/s3fence/guard"
)

// A location is a parsed s3:// URL. Its key may be an object's, a prefix, or empty.
type location struct {
	url         string // as the user gave it
	bucket, key string
}

// parseLocation parses the URL of an object, a prefix or a bucket.
func parseLocation(url string) (location, error) {
	bucket, key, err := parseURL(url)
	return location{url, bucket, key}, err
}

// parseTree is parseLocation for -r, which takes an object and everything under it.
func parseTree(url string) (location, error) {
	at, err := parseLocation(url)
	if err != nil || at.key == "" {
		return at, err
	}
	return at, at.checkObject()
}

// parseObject is parseLocation for a URL that must name one object.
func parseObject(url string) (location, error) {
	at, err := parseLocation(url)
	if err != nil {
		return at, err
	}
	return at, at.checkObject()
}

var errNoKey = errors.New("the key is empty")

// orRecursive adds the cure that a command with -r has for a URL without a key.
func orRecursive(err error) error {
	if errors.Is(err, errNoKey) {
		return fmt.Errorf("%w; -r takes all objects of the bucket", err)
	}
	return err
}

func (l location) checkObject() error {
	if l.key == "" {
		return usagef("%s names no object: %w", l.url, errNoKey)
	}
	if err := guard.CheckKey(l.key); err != nil {
		return fmt.Errorf("%s: %w", l.url, err)
	}
	return nil
}

// withKey returns the location of another key in the same bucket.
func (l location) withKey(key string) location {
	return location{"s3://" + l.bucket + "/" + key, l.bucket, key}
}

// isFolder reports whether l names a bucket or ends in a slash.
func (l location) isFolder() bool { return l.key == slashed(l.key) }

// folder returns l as a prefix that ends in a slash.
func (l location) folder() location { return l.withKey(slashed(l.key)) }

func isURL(s string) bool { return strings.HasPrefix(s, "s3://") }

// parseURL splits s3://BUCKET/KEY. The bucket may be the ARN of an access point.
// Nothing is decoded or cleaned.
func parseURL(s string) (bucket, key string, err error) {
	rest, ok := strings.CutPrefix(s, "s3://")
	if !ok {
		return "", "", usagef("%q is not s3://BUCKET/KEY", s)
	}
	if arn.IsARN(rest) {
		return parseARN(s, rest)
	}
	bucket, key, _ = strings.Cut(rest, "/")
	switch {
	case bucket == "":
		return "", "", usagef("%q names no bucket", s)
	case strings.ContainsFunc(bucket, func(r rune) bool { return r == ' ' || unprintable(r) }):
		return "", "", usagef("%+q has white space or an invisible character in the name of its bucket", s)
	case strings.HasPrefix(bucket, "arn:"):
		return "", "", usagef("%q has an incomplete ARN: an access point's is arn:aws:s3:REGION:ACCOUNT:accesspoint/NAME, followed by /KEY", s)
	}
	return bucket, key, nil
}

// parseARN separates an access point's ARN from the key after it. How many slashes an
// ARN contains depends on its kind. ARNs of anything that can't hold a fence are
// refused.
func parseARN(url, text string) (bucket, key string, err error) {
	a, err := arn.Parse(text)
	if err != nil {
		return "", "", usagef("%q: %v", url, err)
	}
	switch {
	case a.Service == "s3-object-lambda":
		return "", "", usagef("%q is an Object Lambda access point, which can only be read and changes what it reads: name the bucket or access point behind it", url)
	case a.Service == "s3-outposts":
		return "", "", usagef("%q is on Outposts, where S3 has no conditional writes: a guarded write can't be made there", url)
	case a.Service != "s3":
		return "", "", usagef("%q is an ARN of the service %q, not of S3", url, a.Service)
	}
	resource, isAccessPoint := strings.CutPrefix(a.Resource, "accesspoint")
	if !isAccessPoint || resource == "" || resource[0] != '/' && resource[0] != ':' {
		return "", "", usagef("%q is not the ARN of an access point: name a bucket as s3://BUCKET/KEY", url)
	}
	name, key, _ := strings.Cut(resource[1:], "/")
	switch {
	case name == "" || strings.Contains(name, ":"):
		return "", "", usagef("%q names no access point: its ARN is arn:aws:s3:REGION:ACCOUNT:accesspoint/NAME, followed by /KEY", url)
	case a.Region == "":
		return "", "", usagef("%q is a multi-region access point: it leads to several buckets, which share no high-water mark; name one bucket or its access point", url)
	}
	a.Resource = "accesspoint" + resource[:1] + name
	return a.String(), key, nil
}

// scheme matches the start of any URL, also after a library for paths has removed one slash from
// s3://. A single letter is a drive.
var scheme = regexp.MustCompile(`(?i)^([a-z][a-z0-9+.-]+://|s3[an]?:/)`)

// notURL refuses a URL in place of a local path, where it would create a folder named s3:.
func notURL(path string) error {
	if scheme.MatchString(path) {
		return usagef("%s is a URL, but a local path is needed here; s3fence cp copies within the store, and ./%[1]s names a local path", path)
	}
	return nil
}

// slashed adds a trailing slash to a non-empty prefix that lacks one.
func slashed(prefix string) string {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return prefix
}
