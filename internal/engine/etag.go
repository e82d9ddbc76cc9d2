package engine

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// etagFacts holds what is known about a bucket's ETags.
type etagFacts struct {
	// allUnique: every write gets an ETag of its own, whatever its bytes.
	allUnique bool
	// kmsRepeats: the store accepted KMS encryption, yet gave identical content the same ETag.
	kmsRepeats bool
	// sse is the bucket's default encryption.
	sse string
}

// etagFactors are the factors besides the bytes that determine a write's ETag.
type etagFactors struct {
	// uniqueBytes: the bytes carry the write id.
	uniqueBytes bool
	// sse is the encryption.
	sse string
	// randomParts: the body is cut into parts at random boundaries.
	randomParts bool
}

// kind is the only mapping from factors to ETag kinds. The first matching case wins.
func (e etagFacts) kind(f etagFactors) ETagKind {
	switch {
	case f.uniqueBytes:
		return ETagUnique // no other write has these bytes
	case e.allUnique:
		return ETagUnique
	case e.kms(f.sse):
		return ETagUnique // not a hash of the bytes
	case f.randomParts:
		return ETagSalted // a hash of the parts' hashes
	}
	return ETagRepeatable // most likely the MD5 of the bytes
}

// IsFolderMarker reports whether an object is an empty one whose key ends in a slash. Programs write
// such markers repeatedly, and a stale write has no content to change. So they are the one case where
// [PutOptions.AcceptRepeatableETag] applies even on a store with time limits.
func IsFolderMarker(key string, size int64) bool { return size == 0 && strings.HasSuffix(key, "/") }

// kms reports whether objects with this encryption get an ETag that is not a content hash.
func (e etagFacts) kms(sse string) bool { return rules.IsKMS(sse) && !e.kmsRepeats }

// withDefaultSSE returns f with its effective encryption: the bucket's default if f names none.
func (e etagFacts) withDefaultSSE(f etagFactors) etagFactors {
	if f.sse == "" {
		f.sse = e.sse
	}
	return f
}

// looksUnique reports whether the object's ETag is probably unique. An observation can't prove
// it: an object may have been re-encrypted with KMS under its MD5 ETag, and its parts may have
// been cut at fixed boundaries.
func (e etagFacts) looksUnique(o Object) bool {
	_, parts, many := strings.Cut(strings.Trim(o.ETag, `"`), "-")
	probablyRandomParts := many && parts != "1" && o.Metadata[RecordKey] != ""
	return e.kms(o.SSE) || probablyRandomParts
}

// An etagClass describes the ETag that a write actually received.
type etagClass struct {
	kind ETagKind
	// lasting: the next write may rely on this ETag. An ETag that can recur may belong to another
	// write by then.
	lasting bool
	// notUnique: it was believed to be unique, and is the MD5 of the bytes, or the ETag that it replaced.
	notUnique bool
}

// classOf classifies the ETag that a write of body received. believed are the factors that the write
// may have had; those that give a unique ETag take precedence.
func (e etagFacts) classOf(ctx context.Context, etag string, body Body, believed ...etagFactors) etagClass {
	kind := ETagRepeatable
	for _, f := range believed {
		if f.uniqueBytes {
			return etagClass{kind: ETagUnique}
		}
		if k := e.kind(f); k == ETagUnique || kind == ETagRepeatable {
			kind = k
		}
	}
	switch {
	case kind == ETagRepeatable:
		return etagClass{kind: guessETagKind(etag)}
	case kind == ETagUnique && isMD5(ctx, etag, body):
		return etagClass{kind: ETagRepeatable, notUnique: true}
	}
	return etagClass{kind: kind, lasting: true}
}

// guessETagKind goes by the ETag's format. The guess is for display and decides nothing.
func guessETagKind(etag string) ETagKind {
	etag = strings.Trim(etag, `"`)
	switch {
	case isMultipart(etag):
		return "" // multipart; the part boundaries are unknown
	case len(etag) == 2*md5.Size:
		return ETagRepeatable
	}
	return ETagUnique
}

// isMultipart reports whether an ETag has the multipart format.
func isMultipart(etag string) bool { return strings.Contains(etag, "-") }

// isMD5 reports whether etag is the MD5 of body.
func isMD5(ctx context.Context, etag string, body Body) bool {
	etag = strings.Trim(etag, `"`)
	sum := md5.New()
	if len(etag) != 2*sum.Size() {
		return false
	}
	err := hashBody(ctx, sum, body)
	return err == nil && hex.EncodeToString(sum.Sum(nil)) == strings.ToLower(etag)
}

// sameETag compares two ETags, ignoring their quotes.
func sameETag(a, b string) bool { return strings.Trim(a, `"`) == strings.Trim(b, `"`) }
