// Package scopename derives the name of a scope from the URL of the prefix that it owns. The names are a
// stored format.
//
// A name consists of Reserved, the bucket, one part for each of the prefix's leading path segments, and a
// hash of the URL. So the names of the scopes above a prefix can be computed, and those below it begin like
// its own name. Every URL here ends in a slash.
package scopename

import (
	"crypto/sha256"
	"encoding/base32"
	"iter"
	"path"
	"strings"
)

// Reserved is the prefix of the names of first-generation URL scopes.
const Reserved = "s3fence/url/"

// Signpost is the issuer id of a fence that only says that its scope is exclusive, and has its real
// fence under another root. No counter has this id, so the fence refuses every token.
const Signpost = "exclusiv"

const (
	maxName = 128
	// Path segments stay readable until the name reaches this length. Later segments become short hashes.
	readable = 76
	maxPart  = 32
	// A segment's hash only keeps listings short. The URL's hash is what distinguishes scopes.
	partHash, urlHash = 4, 12
)

// Of returns the name for the prefix at url.
func Of(url string) string { return Head(url) + hash(url, urlHash) }

// Head returns the beginning, with its slash, that the names of url and of all prefixes below it share. Other
// names rarely have it, unless url is more than seven path segments deep.
func Head(url string) string {
	_, rest, _ := strings.Cut(url, "://")
	bucket, prefix, _ := strings.Cut(rest, "/")
	head := Reserved + bucket + "/"
	for part := range strings.SplitSeq(strings.TrimSuffix(prefix, "/"), "/") {
		part = mirror(part, min(readable-len(head), maxPart))
		if prefix == "" || len(head)+len(part)+1+urlHash > maxName {
			break
		}
		head += part + "/"
	}
	return head
}

// mirror returns part if it fits in room and is valid in a name. Otherwise it returns as much of a sanitised
// part as fits, followed by a hash.
func mirror(part string, room int) string {
	// A segment that ends in .json, as a fence does, or begins with a dot could collide with
	// s3fence's own objects.
	odd := strings.HasPrefix(part, ".") || strings.HasSuffix(part, ".json")
	plain := strings.Map(func(r rune) rune {
		if ('A' <= r && r <= 'Z') || ('a' <= r && r <= 'z') || ('0' <= r && r <= '9') || r == '_' || (r == '.' && !odd) {
			return r
		}
		return '-'
	}, part)
	switch keep := min(room-1-partHash, len(plain)); {
	case plain == part && part != "" && len(part) <= room:
		return part
	case keep > 0:
		return plain[:keep] + "_" + hash(part, partHash)
	}
	return hash(part, partHash)
}

func hash(s string, digits int) string {
	sum := sha256.Sum256([]byte(s))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:digits])
}

// Bucket returns the bucket of a URL scope, in any generation.
func Bucket(name string) (bucket string, ok bool) {
	rest, reserved := afterReserved(name)
	if bucket, _, ok = strings.Cut(rest, "/"); !reserved || !ok || bucket == "" {
		return "", false
	}
	return bucket, true
}

// Folders yields the URL of each prefix that contains url, or is url, beginning with the bucket.
func Folders(url string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := strings.Index(url, "://") + len("://"); i < len(url); i++ {
			if url[i] == '/' && !yield(url[:i+1]) {
				return
			}
		}
	}
}

// URL returns the prefix from which name was derived. inside is the URL of anything under that prefix, and is
// not needed if the name spells out the whole prefix.
func URL(name, inside string) (url string, ok bool) {
	rest, ok := afterReserved(name)
	if !ok {
		return "", false
	}
	parent, _ := path.Split(rest)
	if url = "s3://" + parent; Generation(name, url) > 0 {
		return url, true
	}
	for url := range Folders(inside + "/") {
		if Generation(name, url) > 0 {
			return url, true
		}
	}
	return "", false
}
