package localstack

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// What S3 accepts for an object in a general purpose bucket.
var (
	storageClasses = []string{
		"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER", "GLACIER_IR", "DEEP_ARCHIVE",
	}
	cannedACLs = []string{
		"private", "public-read", "public-read-write", "authenticated-read", "aws-exec-read", "bucket-owner-read", "bucket-owner-full-control",
	}
	tagText = regexp.MustCompile(`^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$`)
)

// S3's limits of tags. It measures their lengths in UTF-16.
const (
	maxTags     = 10
	maxTagKey   = 128
	maxTagValue = 256
)

// checkAttributes rejects the storage class, the ACL and the tags that S3 rejects, so that a test finds such a mistake.
func checkAttributes(h guard.Headers, tags map[string]string) error {
	switch {
	case h.StorageClass != "" && !slices.Contains(storageClasses, h.StorageClass):
		return fmt.Errorf("%w: storage class %q is not one of %s", engine.ErrRejected, h.StorageClass, strings.Join(storageClasses, ", "))
	case h.ACL != "" && !slices.Contains(cannedACLs, h.ACL):
		return fmt.Errorf("%w: ACL %q is not one of %s", engine.ErrRejected, h.ACL, strings.Join(cannedACLs, ", "))
	case len(tags) > maxTags:
		return fmt.Errorf("%w: %d tags; an object can have at most %d", engine.ErrRejected, len(tags), maxTags)
	}
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		switch value := tags[name]; {
		case name == "" || utf16Length(name) > maxTagKey || utf16Length(value) > maxTagValue:
			return fmt.Errorf("%w: tag %q needs a name of 1 to %d characters, and a value of at most %d", engine.ErrRejected, name, maxTagKey, maxTagValue)
		case strings.HasPrefix(name, "aws:"):
			return fmt.Errorf("%w: tag %q begins with aws:, which is reserved", engine.ErrRejected, name)
		case !tagText.MatchString(name + value):
			return fmt.Errorf("%w: tag %q may contain only letters, digits, spaces and + - = . _ : / @ in its name and value", engine.ErrRejected, name)
		}
	}
	return nil
}

func utf16Length(s string) int { return len(utf16.Encode([]rune(s))) }
