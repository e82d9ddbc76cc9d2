package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// Limits of S3 that are checked before anything is sent.
const (
	// MaxKey is the longest key, in bytes of UTF-8.
	MaxKey = 1024
	// MaxMetadata is the maximum size of all user metadata in bytes, the fence record
	// included, counting names with their x-amz-meta- prefix as the strictest stores do.
	MaxMetadata = 2048
	// MaxSinglePart is the largest body of one PUT, in bytes.
	MaxSinglePart = 5 << 30
)

const metadataPrefix = "x-amz-meta-"

// CheckKey reports why key can't name an object: empty, over 1,024 bytes, not UTF-8, or with a
// NUL byte. The error carries [ErrInvalid]. Any other key is used as is: slashes, dots and
// spaces are never normalised. Some stores do that themselves: see [Guard.CheckPath].
func CheckKey(key string) error {
	switch {
	case key == "":
		return invalid("the key is empty")
	case len(key) > MaxKey:
		return invalid("the key is %d bytes long; S3 allows %d", len(key), MaxKey)
	case !utf8.ValidString(key):
		return invalid("the key %q is not UTF-8", key)
	case strings.ContainsRune(key, 0):
		return invalid("the key %q has a NUL byte", key)
	}
	return nil
}

// checkHeaders reports headers that would not survive a round trip.
func checkHeaders(h Headers, record Record) error {
	for _, k := range slices.Sorted(maps.Keys(h.Metadata)) {
		switch {
		case rules.Reserved(k).Refused:
			return invalid("metadata %q is reserved for s3fence", k)
		case k == "" || strings.ContainsFunc(k, func(r rune) bool { return !nameRune(r) }):
			return invalid("metadata name %q: use only a-z 0-9 and %s", k, namePunctuation)
		}
	}
	for _, f := range fields(h) {
		if why := f.whyUnsendable(); why != "" {
			return invalid("%s: %s; encode it (base64, percent) first", f.name, why)
		}
	}
	if size, left := metadataSize(h.Metadata, record); size > MaxMetadata {
		return invalid("metadata takes %d bytes with the fence record; S3 allows %d, which leaves %d for yours (each name counts with its %s prefix), "+
			"but yours takes %d; time-limited replacement needs 54 bytes more",
			size, MaxMetadata, left, metadataPrefix, size-(MaxMetadata-left))
	}
	return nil
}

// Limits of S3 on the tags of an object.
const (
	maxTags     = 10
	maxTagKey   = 128 // characters
	maxTagValue = 256
)

// checkTags reports tags that S3 rejects.
func checkTags(tags map[string]string) error {
	if len(tags) > maxTags {
		return invalid("%d tags; an object can have at most %d", len(tags), maxTags)
	}
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		switch v := tags[k]; {
		case k == "":
			return invalid("a tag has no name")
		case !utf8.ValidString(k) || !utf8.ValidString(v):
			return invalid("tag %q is not UTF-8", k)
		case utf8.RuneCountInString(k) > maxTagKey:
			return invalid("the name of tag %q has %d characters; S3 allows %d", k, utf8.RuneCountInString(k), maxTagKey)
		case utf8.RuneCountInString(v) > maxTagValue:
			return invalid("the value of tag %q has %d characters; S3 allows %d", k, utf8.RuneCountInString(v), maxTagValue)
		}
	}
	return nil
}

// metadataSize returns the size of all user metadata, including the fence record, and the
// space that the record alone leaves.
func metadataSize(m map[string]string, record Record) (size, left int) {
	size = len(metadataPrefix) + len(RecordKey) + recordWithoutScope + len(record.Scope)
	left = MaxMetadata - size
	for k, v := range m {
		if k == MD5Key && isEncodedMD5(v) {
			continue // it is left out where there is no room
		}
		size += len(metadataPrefix) + len(k) + len(v)
	}
	return size, left
}

// recordWithoutScope is the length of all other fields of a fence record, which have fixed widths.
var recordWithoutScope = len(Record{State: Live}.String())

// namePunctuation is the punctuation that HTTP allows in a header's name.
const namePunctuation = "!#$%&'*+-.^_`|~"

// nameRune allows what HTTP allows in a header's name. Upper case is refused because it comes back in
// lower case.
func nameRune(r rune) bool {
	return ('a' <= r && r <= 'z') || ('0' <= r && r <= '9') || strings.ContainsRune(namePunctuation, r)
}

// A field is a header value with a human-readable name.
type field struct{ name, value string }

// fields returns all fields of h.
func fields(h Headers) []field {
	all := []field{
		{name: "content type", value: h.ContentType}, {name: "content encoding", value: h.ContentEncoding},
		{name: "content disposition", value: h.ContentDisposition}, {name: "content language", value: h.ContentLanguage},
		{name: "cache control", value: h.CacheControl}, {name: "expires", value: h.Expires},
		{name: "website redirect", value: h.WebsiteRedirect}, {name: "storage class", value: h.StorageClass},
	}
	for _, k := range slices.Sorted(maps.Keys(h.Metadata)) {
		all = append(all, field{fmt.Sprintf("metadata %q", k), h.Metadata[k]})
	}
	return all
}

// whyUnsendable returns why no header can carry the value, or "" if one can. Text outside ASCII is passed
// on as it is: whether to accept it, and whether to return it encoded, is up to the store.
func (f field) whyUnsendable() string {
	if i := strings.IndexFunc(f.value, func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }); i >= 0 {
		return fmt.Sprintf("byte %d is the control character %q", i, f.value[i])
	}
	if f.value != strings.Trim(f.value, " \t") {
		return "a leading or trailing space would be lost in transit"
	}
	return ""
}
