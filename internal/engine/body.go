package engine

import (
	"bytes"
	"io"
)

// A Body is the content of a write. It can be read any number of times, because a write is sent again
// if its response is lost.
type Body struct {
	r    io.ReaderAt
	size int64
}

// Bytes is a Body held in memory. The caller must not modify b until the write is done.
func Bytes(b []byte) Body { return Body{bytes.NewReader(b), int64(len(b))} }

// Hashed is an optional interface for the source of a [Body] or a part. It provides the SHA-256 of all
// the bytes, so a store need not compute it to sign the request. The store rejects the request if the
// bytes don't match. The hash is nil if it is unknown.
type Hashed interface{ SHA256() []byte }

// HashOf returns the hash that r provides, or nil.
func HashOf(r any) []byte {
	if h, ok := r.(Hashed); ok {
		return h.SHA256()
	}
	return nil
}

// ReaderAt is a Body of the first size bytes of r, for example an *os.File. r may be [Hashed].
func ReaderAt(r io.ReaderAt, size int64) Body { return Body{r, size} }

// Size returns the size in bytes.
func (b Body) Size() int64 { return b.size }

// SHA256 implements [Hashed].
func (b Body) SHA256() []byte { return HashOf(b.r) }

// Reader returns a new reader of the whole Body.
func (b Body) Reader() *io.SectionReader {
	if b.r == nil {
		return io.NewSectionReader(bytes.NewReader(nil), 0, 0)
	}
	return io.NewSectionReader(b.r, 0, b.size)
}
