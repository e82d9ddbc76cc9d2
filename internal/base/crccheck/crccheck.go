// Package crccheck checks the CRC-32C of the bytes that an upload has sent, before the upload is committed.
//
// Packages publish and transfer wrap each file in a [Reader]. A request reads a body from start to end, perhaps
// more than once, so the Reader can check every such pass by itself. A multipart upload reads ranges concurrently,
// so package engine reads each through [Reader.Part], and checks their combined CRC before it commits.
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
	r      *io.SectionReader
	sha256 []byte
	check  func(crc string) error // nil for a part

	mu     sync.Mutex
	sum    hash.Hash32
	summed int64 // how many bytes sum covers
	err    error
}

// New returns a Reader of r that calls check with the CRC of each complete pass, in base64, one call at a time. If
// check fails, the read that ends the pass delivers nothing and returns that error, as do all later reads.
// sha256 is r's hash, or nil.
func New(r *io.SectionReader, sha256 []byte, check func(crc string) error) *Reader {
	return &Reader{r: r, sha256: sha256, check: check, sum: crc32.New(castagnoli)}
}

// SHA256 implements engine.Hashed.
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
	if r.summed == r.r.Size() && r.check != nil && r.err == nil {
		r.err = r.check(base64.StdEncoding.EncodeToString(r.sum.Sum(nil)))
	}
	if r.err != nil {
		return 0, r.err
	}
	return n, err
}

// Check checks the combined CRC of the parts, in base64.
func (r *Reader) Check(crc string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.check(crc)
}

// Part returns a Reader of size bytes from offset on, which checks nothing by itself.
func (r *Reader) Part(offset, size int64) *Reader {
	return New(io.NewSectionReader(r.r, offset, size), nil, nil)
}

// Sum returns the CRC of the latest pass. If the bytes were not read in order, it reads those that the CRC
// lacks. No other read may be in progress.
func (r *Reader) Sum() (hash.Hash, error) {
	_, err := io.Copy(io.Discard, io.NewSectionReader(r, r.summed, r.r.Size()-r.summed))
	return r.sum, err
}
