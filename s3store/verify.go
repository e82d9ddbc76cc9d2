package s3store

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

// The checksums that a store may keep, cheapest first.
var checksums = []string{"CRC32C", "CRC64NVME", "CRC32", "SHA1", "SHA256"}

// fullChecksum picks the first full-object checksum. A multipart upload's checksum may be
// a checksum of checksums: its type says COMPOSITE, or its value ends with the number of
// parts.
func fullChecksum(kind string, value func(name string) string) engine.Checksum {
	if strings.EqualFold(kind, "COMPOSITE") {
		return engine.Checksum{}
	}
	for _, name := range checksums {
		if v := value(name); v != "" && !strings.Contains(v, "-") {
			return engine.Checksum{Algorithm: name, Value: v}
		}
	}
	return engine.Checksum{}
}

// wholeChecksum is the checksum of the whole object for an upload's completion: the given
// one, or else the combined part checksums, if every part has a checksum and a size.
func wholeChecksum(up engine.Upload, req engine.CompleteRequest) engine.Checksum {
	if up.Checksum == "" || up.Composite || req.Checksum.Value != "" {
		return req.Checksum
	}
	if len(req.Parts) == 1 && req.Parts[0].Size == 0 {
		return engine.Checksum{} // MinIO rejects the checksum of an empty object
	}
	parts := make([]minio.ObjectPart, len(req.Parts))
	for i, p := range req.Parts {
		if p.Checksum.Algorithm != up.Checksum || (p.Size == 0 && len(parts) > 1) {
			return engine.Checksum{}
		}
		parts[i] = minio.ObjectPart{
			PartNumber: p.Number, Size: p.Size,
			// The algorithm selects which of them is used.
			ChecksumCRC32: p.Checksum.Value, ChecksumCRC32C: p.Checksum.Value, ChecksumCRC64NVME: p.Checksum.Value,
		}
	}
	sum, err := map[string]minio.ChecksumType{
		"CRC32": minio.ChecksumCRC32, "CRC32C": minio.ChecksumCRC32C, "CRC64NVME": minio.ChecksumCRC64NVME,
	}[up.Checksum].FullObjectChecksum(parts)
	if err != nil {
		return engine.Checksum{} // a part's checksum is invalid, so the store will reject it
	}
	return engine.Checksum{Algorithm: up.Checksum, Value: sum.Encoded()}
}

// checkRead also rejects a negative offset, for which S3 would ignore the range and return the whole object.
func (b bucket) checkRead(ctx context.Context, key string, o engine.ReadOptions) error {
	if o.Offset < 0 {
		return b.reject(opGet, key, fmt.Errorf("the offset %d is negative", o.Offset))
	}
	return b.checkKey(ctx, opGet, key)
}

// rangeHeader returns the Range header for a partial read.
func rangeHeader(o engine.ReadOptions) string {
	if o.Size <= 0 || o.Size > math.MaxInt64-o.Offset {
		return fmt.Sprintf("bytes=%d-", o.Offset)
	}
	return fmt.Sprintf("bytes=%d-%d", o.Offset, o.Offset+o.Size-1)
}

// wholeSize reads the object's size from the Content-Range of a part, -1 if it has none.
func wholeSize(contentRange string) int64 {
	_, total, _ := strings.Cut(contentRange, "/")
	if n, err := strconv.ParseInt(total, 10, 64); err == nil {
		return n
	}
	return -1
}

// A verifier is a body that ends with io.EOF only when it was size bytes long
// (unless size is negative) and matched its checksum (if there is one).
type verifier struct {
	io.ReadCloser
	left int64
	sum  engine.Checksum
	hash hash.Hash
	err  error
}

func verify(body io.ReadCloser, size int64, sum engine.Checksum) io.ReadCloser {
	return &verifier{ReadCloser: body, left: size, sum: sum, hash: sum.NewHash()}
}

func (v *verifier) Read(p []byte) (int, error) {
	if v.err != nil {
		return 0, v.err
	}
	n, err := v.ReadCloser.Read(p)
	if v.hash != nil {
		v.hash.Write(p[:n])
	}
	if v.left >= 0 {
		if v.left -= int64(n); v.left < 0 {
			err = errors.New("body is longer than its Content-Length")
		}
	}
	if err == io.EOF {
		err = v.end()
	}
	v.err = err
	return n, err
}

func (v *verifier) end() error {
	if v.left > 0 {
		return fmt.Errorf("body ends %d bytes early: %w", v.left, io.ErrUnexpectedEOF)
	}
	if v.hash != nil {
		if got := base64.StdEncoding.EncodeToString(v.hash.Sum(nil)); got != v.sum.Value {
			return fmt.Errorf("body differs from what was stored: its %s is %s, not %s", v.sum.Algorithm, got, v.sum.Value)
		}
	}
	return io.EOF
}

// A contextBody is the body of a response to a request with the context ctx.
type contextBody struct {
	io.ReadCloser
	ctx context.Context
}

// Read returns the context's error where net/http returns its cause. The cause may be the error of another
// call, as under errgroup, and a Guard would mistake it for the store's response.
func (b contextBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF && b.ctx.Err() != nil && !errors.Is(err, engine.ErrLeaseLost) {
		err = rules.ExplainLoss(b.ctx, b.ctx.Err())
	}
	return n, err
}
