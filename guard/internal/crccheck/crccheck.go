// Package crccheck verifies that a body is uploaded with the CRC-32C that was computed for it earlier.
//
// Package publish wraps each file in a [Reader]. A request reads a body from start to end, perhaps more
// than once, so the Reader can check every such pass by itself. A multipart upload reads ranges concurrently,
// so package guard reads each through [Reader.Part], and checks their combined CRC before it commits.
package crccheck

import (
	"encoding/base64"
	"hash"
	"hash/crc32"
	"io"
	"sync"
)

// Algorithm is S3's name for the CRC.
const Algorithm = "CRC32C"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Reader computes the CRC of the latest sequential pass over a body. It is safe for concurrent use.
type Reader struct {
	r        *io.SectionReader
	sha256   []byte
	want     string // in base64; "" for a part
	mismatch error

	mu     sync.Mutex
	sum    hash.Hash32
	summed int64 // how many bytes sum covers
	failed bool
}

// New returns a Reader of r, whose CRC must be want, in base64. The read that ends a pass with another CRC
// delivers nothing and returns mismatch, as do all later reads. sha256 is r's hash, or nil.
func New(r *io.SectionReader, sha256 []byte, want string, mismatch error) *Reader {
	return &Reader{r: r, sha256: sha256, want: want, mismatch: mismatch, sum: crc32.New(castagnoli)}
}

// SHA256 implements guard.Hashed.
func (r *Reader) SHA256() []byte { return r.sha256 }

// ReadAt implements [io.ReaderAt].
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	n, err := r.r.ReadAt(p, off)
	r.mu.Lock()
	defer r.mu.Unlock()
	if off == 0 && n > 0 {
		r.sum.Reset()
		r.summed = 0
	}
	if off == r.summed {
		r.sum.Write(p[:n])
		r.summed += int64(n)
	}
	if r.summed == r.r.Size() && r.want != "" && !r.failed {
		r.failed = r.Check(base64.StdEncoding.EncodeToString(r.sum.Sum(nil))) != nil
	}
	if r.failed {
		return 0, r.mismatch
	}
	return n, err
}

// Check returns the Reader's mismatch error unless crc, in base64, is the expected one.
func (r *Reader) Check(crc string) error {
	if crc != r.want {
		return r.mismatch
	}
	return nil
}

// Part returns a Reader of size bytes from offset on, which checks nothing by itself.
func (r *Reader) Part(offset, size int64) *Reader {
	return New(io.NewSectionReader(r.r, offset, size), nil, "", nil)
}

// Sum returns the CRC of the latest pass. If the bytes were not read in order, it reads those that the CRC
// lacks. No other read may be in progress.
func (r *Reader) Sum() (hash.Hash, error) {
	_, err := io.Copy(io.Discard, io.NewSectionReader(r, r.summed, r.r.Size()-r.summed))
	return r.sum, err
}
