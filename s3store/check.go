package s3store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

// checkKey refuses an ended context, with ErrNotSent, and an invalid key, with ErrRejected.
func (b bucket) checkKey(ctx context.Context, o op, key string) error {
	if err := engine.CheckKey(key); err != nil {
		return b.reject(o, key, err)
	}
	return b.checkContext(ctx, o, key)
}

// checkKind refuses a directory bucket, which does not support the time-limited requests that every scope needs.
func (b bucket) checkKind() error {
	if rules.IsDirectoryBucket(b.name) {
		return fmt.Errorf("%w: %s is a directory bucket (S3 Express One Zone), which can't reject expired requests; use a general purpose bucket",
			engine.ErrUnsupported, b.name)
	}
	return nil
}

// checkContext refuses an ended context, and any request to a directory bucket.
func (b bucket) checkContext(ctx context.Context, o op, key string) error {
	if err := b.checkKind(); err != nil {
		return b.reject(o, key, err)
	}
	if err := ctx.Err(); err != nil {
		return b.notSent(o, key, err)
	}
	return nil
}

func (b bucket) reject(o op, key string, err error) error {
	return fmt.Errorf("%s %s: refused before it was sent: %w", o.verb, b.URL(key), unsendable{err})
}

// An unsendable request counts as [engine.ErrRejected], but was not sent.
type unsendable struct{ error }

// Is reports whether target is ErrRejected.
func (u unsendable) Is(target error) bool { return target == engine.ErrRejected }

func (u unsendable) Unwrap() error { return u.error }

// checkPut refuses a write that could not be read back unchanged.
func (b bucket) checkPut(ctx context.Context, key string, req engine.PutRequest) error {
	if err := b.checkKey(ctx, opPut, key); err != nil {
		return err
	}
	if err := b.checkCondition(opPut, key, req.Condition); err != nil {
		return err
	}
	return b.checkHeaders(opPut, key, req.Headers, req.SSE, req.SSEKMSKeyID, req.SSEKMSContext)
}

func (b bucket) checkCondition(o op, key string, c engine.Condition) error {
	if err := c.Check(); err != nil {
		return b.reject(o, key, err)
	}
	if !c.Limit().IsZero() && strings.HasSuffix(b.name, ".mrap") {
		return b.notSent(o, key, cannotSignLimit("multi-region access points use their own signature scheme"))
	}
	return b.checkETag(o, key, c.ETag())
}

func (b bucket) checkETag(o op, key, etag string) error {
	if etag == "*" || !printable(etag) {
		return b.reject(o, key, fmt.Errorf("%q is not the ETag of one write", etag))
	}
	return nil
}

func (b bucket) checkHeaders(o op, key string, h engine.Headers, sse, sseKey, sseContext string) error {
	for _, f := range [...]struct{ name, value string }{
		{"content type", h.ContentType}, {"content encoding", h.ContentEncoding},
		{"content disposition", h.ContentDisposition}, {"content language", h.ContentLanguage},
		{"cache control", h.CacheControl}, {"expires", h.Expires},
		{"website redirect", h.WebsiteRedirect}, {"storage class", h.StorageClass},
		{"ACL", h.ACL}, {"encryption", sse}, {"encryption key", sseKey}, {"encryption context", sseContext},
	} {
		if !sendable(f.value) {
			return b.reject(o, key, fmt.Errorf("%s %q: %s", f.name, f.value, printableRule))
		}
	}
	if sseKey != "" && sse == "" {
		return b.reject(o, key, errors.New("an encryption key without an encryption type"))
	}
	for k, v := range h.Metadata {
		switch {
		case k == "" || strings.IndexFunc(k, notMetadataKey) >= 0:
			return b.reject(o, key, fmt.Errorf("metadata key %q: only a-z 0-9 and !#$%%&'*+-.^_`|~ are returned unchanged", k))
		case !sendable(v):
			return b.reject(o, key, fmt.Errorf("metadata %s: %q: %s", k, v, printableRule))
		}
	}
	return nil
}

// checkUpload refuses an upload whose object could not be read back unchanged.
func (b bucket) checkUpload(ctx context.Context, key string, req engine.UploadRequest) error {
	if err := b.checkKey(ctx, opCreate, key); err != nil {
		return err
	}
	if err := b.checkFullChecksum(opCreate, key, req.Checksum); err != nil {
		return err
	}
	return b.checkHeaders(opCreate, key, req.Headers, req.SSE, req.SSEKMSKeyID, req.SSEKMSContext)
}

// checkFullChecksum accepts the algorithms whose part checksums can be combined into one.
func (b bucket) checkFullChecksum(o op, key, algorithm string) error {
	switch algorithm {
	case "", "CRC32", "CRC32C", "CRC64NVME":
		return nil
	}
	return b.reject(o, key, fmt.Errorf("checksum %q: for a whole multipart upload S3 has only CRC32, CRC32C and CRC64NVME", algorithm))
}

// checkPart refuses a request without an upload id or a valid part number. number is 1 if
// the request is about the upload itself.
func (b bucket) checkPart(ctx context.Context, o op, up engine.Upload, number int) error {
	switch {
	case up.ID == "":
		return b.reject(o, up.Key, errors.New("no upload id"))
	case number < 1 || number > maxParts:
		return b.reject(o, up.Key, fmt.Errorf("part %d: S3 numbers parts from 1 to %d", number, maxParts))
	}
	if err := b.checkFullChecksum(o, up.Key, up.Checksum); err != nil {
		return err
	}
	return b.checkKey(ctx, o, up.Key)
}

const maxParts = 10_000

// checkCopy is checkPart for a part that is copied.
func (b bucket) checkCopy(ctx context.Context, up engine.Upload, number int, src engine.CopySource) error {
	switch {
	case src.ETag == "":
		return b.reject(opCopy, up.Key, errors.New("a source without its ETag"))
	case src.Offset < 0, src.Size < 0, src.Offset > 0 && src.Size == 0:
		return b.reject(opCopy, up.Key, fmt.Errorf("%d bytes at %d are not a range of the source", src.Size, src.Offset))
	}
	if err := b.checkETag(opCopy, up.Key, src.ETag); err != nil {
		return err
	}
	if err := engine.CheckKey(src.Key); err != nil {
		return b.reject(opCopy, up.Key, fmt.Errorf("the source: %w", err))
	}
	return b.checkPart(ctx, opCopy, up, number)
}

// checkComplete is checkPart for the completion of an upload.
func (b bucket) checkComplete(ctx context.Context, up engine.Upload, req engine.CompleteRequest) error {
	if err := b.checkCondition(opComplete, up.Key, req.Condition); err != nil {
		return err
	}
	if len(req.Parts) == 0 {
		return b.reject(opComplete, up.Key, errors.New("no parts; an empty object is one empty part"))
	}
	if sum := req.Checksum; sum != (engine.Checksum{}) {
		if sum.Algorithm == "" || sum.Value == "" {
			return b.reject(opComplete, up.Key, fmt.Errorf("checksum %+v is incomplete", sum))
		}
		if err := b.checkFullChecksum(opComplete, up.Key, sum.Algorithm); err != nil {
			return err
		}
	}
	return b.checkPart(ctx, opComplete, up, 1)
}

// checkList refuses a listing that S3 does not support.
func (b bucket) checkList(ctx context.Context, opts engine.ListOptions) error {
	o := listing(opts)
	if opts.Versions && opts.Delimiter != "" {
		return b.reject(o, opts.Prefix, errors.New("a delimiter together with versions"))
	}
	for _, k := range []string{opts.StartAfter, opts.Delimiter} {
		if k == "" {
			continue
		}
		if err := engine.CheckKey(k); err != nil {
			return b.reject(o, opts.Prefix, err)
		}
	}
	return b.checkPrefix(ctx, o, opts.Prefix)
}

// checkPrefix is checkKey for a prefix, which may be empty.
func (b bucket) checkPrefix(ctx context.Context, o op, prefix string) error {
	if prefix == "" {
		return b.checkContext(ctx, o, prefix)
	}
	return b.checkKey(ctx, o, prefix)
}

const printableRule = "a header can't carry a control character, or a space at either end"

// sendable reports whether a header can carry s unchanged.
func sendable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }) && strings.Trim(s, " \t") == s
}

func printable(s string) bool {
	return strings.IndexFunc(s, func(r rune) bool { return r < ' ' || r > '~' }) < 0 && strings.Trim(s, " ") == s
}

// notMetadataKey reports whether r is invalid in a metadata key. Stores may change the
// case of header names, so only lower case is preserved.
func notMetadataKey(r rune) bool {
	return (r < 'a' || r > 'z') && (r < '0' || r > '9') && !strings.ContainsRune("!#$%&'*+-.^_`|~", r)
}
