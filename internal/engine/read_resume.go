package engine

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"
)

// A resumingBody reads an object with as many requests as necessary.
type resumingBody struct {
	call
	ctx  context.Context
	info Info
	part ReadOptions // what the first request asked for
	sum  hash.Hash   // of the bytes read; nil if there is no checksum to compare
	n    int64       // bytes read
	cut  bool        // there was more than one response
	err  error       // returned together with bytes by the last response
	end  error       // the final error

	// Close may interrupt a Read from another goroutine.
	cancel context.CancelFunc
	closed atomic.Bool
	mu     sync.Mutex    // held to replace or close body
	body   io.ReadCloser // of the last response
}

// resuming returns a reader that continues body, the response to a request for part.
func (g *Guard) resuming(ctx context.Context, info Info, part ReadOptions, body io.ReadCloser) *resumingBody {
	ctx, cancel := context.WithCancel(ctx)
	b := &resumingBody{call: call{g: g}, ctx: ctx, cancel: cancel, info: info, part: part, body: body}
	if part.Whole() && info.Checksum.Value != "" {
		b.sum = info.Checksum.NewHash()
	}
	return b
}

// Read implements io.Reader.
func (b *resumingBody) Read(p []byte) (n int, err error) {
	for b.end == nil {
		if b.closed.Load() {
			return 0, fmt.Errorf("read %s: %w", b.info.URL, fs.ErrClosed)
		}
		if len(p) == 0 {
			return 0, nil
		}
		err = b.err
		b.err = nil
		if err == nil {
			n, err = b.body.Read(p)
		}
		if n > 0 {
			b.n += int64(n)
			b.call = call{g: b.g} // progress resets the retry budget
			if b.sum != nil {
				b.sum.Write(p[:n])
			}
			b.err = err
			return n, nil
		}
		if err != nil && !b.closed.Load() {
			b.end = b.resume(err)
		}
	}
	return 0, b.end
}

// resume requests the missing bytes after err. It returns io.EOF if there are none.
func (b *resumingBody) resume(err error) error {
	size := b.info.Size - b.part.Offset
	if b.part.Size > 0 {
		size = min(size, b.part.Size)
	}
	left := size - b.n
	switch {
	case err == io.EOF && left == 0 && !b.cut, b.info.Size < 0, classify(err) == final:
		return err
	case left == 0 && b.sum == nil:
		if b.cut {
			return io.EOF // the store's checksum does not apply to the remaining range
		}
		return err
	case left == 0:
		if got := base64.StdEncoding.EncodeToString(b.sum.Sum(nil)); got != b.info.Checksum.Value {
			return fmt.Errorf("the bytes are not what was stored: their %s is %s, not %s", b.info.Checksum.Algorithm, got, b.info.Checksum.Value)
		}
		return io.EOF
	case err == io.EOF:
		err = fmt.Errorf("%w: %d of %d bytes", io.ErrUnexpectedEOF, b.n, size)
	}
	b.cut = true
	for {
		if err := b.pause(b.ctx, err); err != nil {
			return err
		}
		var body io.ReadCloser
		body, err = b.g.getRange(b.ctx, b.info, b.part.VersionID, b.part.Offset+b.n, left)
		b.g.log.DebugContext(b.ctx, "get the rest", "url", b.info.URL, "offset", b.n, "error", err)
		if err == nil {
			b.continueWith(body)
			return nil
		}
		if classify(err) == moved {
			return fmt.Errorf("it was replaced after %d of %d bytes: %w", b.n, size, err)
		}
	}
}

// getRange reads a range of the object that info describes, which is the newest version unless version is set. If
// another object has replaced it, the error is ErrPreconditionFailed, even if the store checks the range first, as
// MinIO does for an empty object.
func (g *Guard) getRange(ctx context.Context, info Info, version string, offset, size int64) (io.ReadCloser, error) {
	_, body, err := g.store.Get(ctx, info.Key, ReadOptions{VersionID: version, ETag: info.ETag, Offset: offset, Size: size})
	if errors.Is(err, ErrRejected) {
		if now, headErr := g.store.Head(ctx, info.Key, HeadOptions{VersionID: version}); headErr == nil && now.ETag != info.ETag {
			err = fmt.Errorf("%w: the object is not the one with ETag %s any more", ErrPreconditionFailed, info.ETag)
		}
	}
	return body, err
}

// continueWith replaces the interrupted response, unless the reader was closed meanwhile.
func (b *resumingBody) continueWith(body io.ReadCloser) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed.Load() {
		_ = body.Close()
		return
	}
	_ = b.body.Close()
	b.body = body
}

// Close implements io.Closer.
func (b *resumingBody) Close() error {
	defer b.cancel()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed.Store(true)
	return b.body.Close()
}
