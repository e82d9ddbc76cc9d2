// Package redact removes the parts of a URL that may be secret, so that a message can show it.
package redact

import (
	"regexp"
	"strings"
)

var (
	// scheme also matches after a library for paths has removed a slash. A single letter is a drive.
	scheme   = regexp.MustCompile(`(?i)^(s3[an]?:/*|[a-z][a-z0-9+.-]+(:[a-z0-9]+)?:/+)`)
	s3Scheme = regexp.MustCompile(`(?i)^s3[an]?:`)
	// bucketWithColon matches an ARN, and Ceph's TENANT:BUCKET. An access key ID, unlike a tenant, is in upper case.
	bucketWithColon = regexp.MustCompile(`^(arn:.*|(\d*|\w*[a-z]\w*):[a-z0-9][a-z0-9._-]{2,})$`)
)

// URL returns a URL without its user and password, and with dots in place of its query. It accepts what no parser
// does, such as a password with a slash, or a URL without its scheme. The key of an S3 URL stays whole.
func URL(url string) string {
	prefix := scheme.FindString(url)
	rest := url[len(prefix):]
	host, _, _ := strings.Cut(rest, "/")
	at := strings.LastIndex(rest, "@")
	isS3 := s3Scheme.MatchString(prefix)
	switch {
	case at < 0, isS3 && bucketWithColon.MatchString(host):
	case !isS3 && strings.Contains(rest[:at], "?"): // either the password has the ?, or the query has the @
		return prefix + "..."
	case strings.Contains(host, ":"), prefix != "" && strings.Contains(host, "@"):
		rest = rest[at+1:]
	}
	if path, _, ok := strings.Cut(rest, "?"); ok && !isS3 && prefix != "" {
		rest = path + "?..."
	}
	return prefix + rest
}

// Argument applies [URL] to a command-line argument that is a URL, or ends in one as --also=NAME=URL does.
func Argument(arg string) string {
	for i := range len(arg) {
		if (i == 0 || strings.IndexByte("= \t\"'", arg[i-1]) >= 0) && scheme.MatchString(arg[i:]) {
			return arg[:i] + URL(arg[i:])
		}
	}
	return arg
}
