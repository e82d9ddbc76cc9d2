// Package s3text parses and formats URLs, prefixes and ETags as S3 does, and gives a file's name the same
// Content-Type on every machine.
package s3text

import "strings"

// Folder adds a trailing slash to a non-empty prefix that lacks one.
func Folder(prefix string) string {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return prefix
}

// Unquote returns an ETag without its quotes.
func Unquote(etag string) string { return strings.Trim(etag, `" `) }

// Quote returns an ETag in one pair of quotes. A missing one stays empty.
func Quote(etag string) string {
	if etag == "" {
		return ""
	}
	return `"` + Unquote(etag) + `"`
}

// SameETag compares ETags, with or without quotes.
func SameETag(a, b string) bool { return Unquote(a) == Unquote(b) }
