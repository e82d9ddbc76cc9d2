package rules

import (
	"regexp"
	"strings"
)

// MinRandomPartsSize is the smallest body whose ETag can be made unique by random part boundaries: S3's
// smallest part, and 1 MiB of sizes to choose from. From this size on, a copy is also made inside the store.
const MinRandomPartsSize = 6 << 20

// IsKMS reports whether sse is one of the two modes of SSE-KMS that s3fence can request. Only those are
// trusted to make an ETag unique.
func IsKMS(sse string) bool { return sse == "aws:kms" || sse == "aws:kms:dsse" }

// IsAnyKMS is [IsKMS], but also accepts other modes of SSE-KMS that a store may report.
func IsAnyKMS(sse string) bool { return strings.HasPrefix(sse, "aws:kms") }

var uuid = regexp.MustCompile(`^"?[0-9a-f]{12}4[0-9a-f]{3}[89ab][0-9a-f]{15}"?$`)

// LooksRandom reports whether an ETag has the form of a random UUID, as one MD5 in 64 does. MinIO with --no-compat
// uses such ETags, unless an upload has a Content-MD5. Only the store's profile shows which of the two an ETag is.
func LooksRandom(etag string) bool { return uuid.MatchString(etag) }
