package engine

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"sync"
)

// A Checksum is a named full-object checksum in the base64 form of S3's
// headers. The algorithm is CRC32, CRC32C, CRC64NVME, SHA1 or SHA256.
type Checksum struct {
	Algorithm, Value string
}

// crc64nvme is the reversed polynomial of CRC-64/NVME, which S3 uses by default.
var crc64nvme = crc64.MakeTable(0x9a6c9329ac4bc9b5)

// uploadChecksum is the algorithm for multipart uploads. It is the cheapest one whose part
// checksums can be combined: processors have an instruction for it.
const uploadChecksum = "CRC32C"

// NewHash returns the hash of the checksum's algorithm, nil when it is not
// known. Its Sum is what [Checksum.Value] holds in base64.
func (c Checksum) NewHash() hash.Hash {
	switch c.Algorithm {
	case "CRC32":
		return crc32.NewIEEE()
	case "CRC32C":
		return crc32.New(castagnoli)
	case "CRC64NVME":
		return crc64.New(crc64nvme)
	case "SHA1":
		return sha1.New()
	case "SHA256":
		return sha256.New()
	}
	return nil
}

// matches reports whether body has the checksum; known is false when the
// checksum is absent or of an unknown algorithm.
func (c Checksum) matches(ctx context.Context, body Body) (same, known bool, err error) {
	if c.NewHash() == nil || c.Value == "" {
		return false, false, nil
	}
	got, err := c.Of(ctx, body)
	if err != nil {
		return false, false, err
	}
	return got == c, true, nil
}

// Of returns the checksum of body using the algorithm of c, which must be a known one.
func (c Checksum) Of(ctx context.Context, body Body) (Checksum, error) {
	h := c.NewHash()
	if err := hashBody(ctx, h, body); err != nil {
		return Checksum{}, err
	}
	c.Value = base64.StdEncoding.EncodeToString(h.Sum(nil))
	return c, nil
}

// copyBuffers is a pool of buffers for parts.
var copyBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// hashBody writes the whole body to h, unless the context ends.
func hashBody(ctx context.Context, h hash.Hash, body Body) error {
	b := copyBuffers.Get().(*[256 << 10]byte)
	defer copyBuffers.Put(b)
	for r := body.Reader(); ; {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := r.Read(b[:])
		h.Write(b[:n])
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
