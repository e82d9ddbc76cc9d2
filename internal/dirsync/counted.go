package dirsync

import (
	"io"
	"sync"
)

// Counted returns a reader that calls add with the number of bytes read from r, which has size bytes.
// Parts may be read in any order. Bytes that are read again, because a part is sent again, are not
// counted again. If add is nil, Counted returns r.
func Counted(r io.ReaderAt, size int64, add func(n int64)) io.ReaderAt {
	if add == nil {
		return r
	}
	c := &counted{r: r, add: add, block: max(1<<20, size/4096+1)}
	c.done = make([]int64, size/c.block+1)
	return c
}

// counted tracks how far each block has been read.
type counted struct {
	r     io.ReaderAt
	add   func(int64)
	block int64

	mu   sync.Mutex
	done []int64
}

// ReadAt implements io.ReaderAt.
func (c *counted) ReadAt(b []byte, off int64) (int, error) {
	n, err := c.r.ReadAt(b, off)
	if more := c.mark(off, off+int64(n)); more > 0 {
		c.add(more)
	}
	return n, err
}

// mark records that the bytes from one offset to another were read, and returns how many
// of them are new.
func (c *counted) mark(from, to int64) (more int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := from / c.block; i*c.block < to && i < int64(len(c.done)); i++ {
		if in := min(to-i*c.block, c.block) - c.done[i]; in > 0 {
			c.done[i] += in
			more += in
		}
	}
	return more
}
