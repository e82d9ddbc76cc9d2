package localstack

import (
	"crypto/md5"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

// An encryption is the encryption that a write requested. It is kept with the object's headers,
// and the bytes are stored as they are.
type encryption struct {
	SSE      string `json:"sse,omitempty"`
	KMSKeyID string `json:"sse-kms-key-id,omitempty"`
}

// newEncryption rejects the settings that S3 rejects.
func newEncryption(sse, keyID string) (encryption, error) {
	e := encryption{sse, keyID}
	switch {
	case sse != "" && sse != "AES256" && !e.kms():
		return e, fmt.Errorf("%w: encryption %q is not one of AES256, aws:kms, aws:kms:dsse", engine.ErrRejected, sse)
	case keyID != "" && !e.kms():
		return e, fmt.Errorf("%w: a KMS key requires encryption aws:kms or aws:kms:dsse, not %q", engine.ErrRejected, sse)
	}
	return e, nil
}

func (e encryption) kms() bool { return rules.IsKMS(e.SSE) }

// hashed reports whether an ETag is the MD5 of the bytes.
func (s *store) hashed(e encryption) bool { return s.l.opts.MD5ETags && !e.kms() }

// etag returns a random ETag. With KMS it looks like an MD5, as S3's does.
func (e encryption) etag() string {
	if e.kms() {
		return randomHex(md5.Size)
	}
	return randomHex(etagBytes)
}

// result returns the result of a write.
func (e encryption) result(etag string, date time.Time) engine.PutResult {
	return engine.PutResult{ETag: etag, Date: date, SSE: e.SSE, SSESimulated: e.SSE != ""}
}
