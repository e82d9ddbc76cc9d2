package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// DownloadOptions configure a Download. The zero value of each field means its default.
type DownloadOptions struct {
	// Floor is as in [GetOptions].
	Floor Floor
	// PartSize is how many bytes one request reads, at most [MaxObject]. Default: twice
	// [DefaultPartSize].
	PartSize int64
	// Concurrency is how many requests run concurrently, at most 4,096. Default: [DefaultConcurrency].
	Concurrency int
	// Progress, if set, is called with the number of bytes as they arrive. It may be called concurrently.
	Progress func(n int64)
}

// A ReadWriterAt is the destination of a Download, for example an *os.File.
type ReadWriterAt interface {
	io.ReaderAt
	io.WriterAt
}

// Download reads key into to, which must be empty. Large objects are read in several parts
// concurrently, all pinned to one write by its ETag. A response that is cut off continues where it
// stopped, and an object that is replaced meanwhile is read again from the start. The bytes are verified
// with the store's full-object checksum, if it keeps one and the client is not configured to skip it.
// After an error, the content of to is not the object.
//
// If a shorter object has replaced the key, Download removes the rest of the previous one with the method
// Truncate(int64) error, which an *os.File has. In a destination that can't be truncated, only the first
// Info.Size bytes are the object. After an error, an *os.File is emptied again, so that you can retry with it.
// A wrapper may share its file with other data. So any other destination with a Stat method is truncated
// only if its size is the highest offset that this call has written, or if the download was appended to
// its file and its Truncate adds the same offset as its WriteAt.
//
// Errors are those of [Guard.Get]. A checksum mismatch is an error without a [Reason].
func (g *Guard) Download(ctx context.Context, key string, to ReadWriterAt, opts *DownloadOptions) (Info, error) {
	var o DownloadOptions
	if opts != nil {
		o = *opts
	}
	if o.PartSize <= 0 {
		o.PartSize = 2 * DefaultPartSize
	}
	o.PartSize = min(o.PartSize, MaxObject) // so that doubling it does not overflow
	if o.Concurrency <= 0 {
		o.Concurrency = DefaultConcurrency
	}
	o.Concurrency = min(o.Concurrency, pool.MaxConcurrency)
	d := download{call: call{g: g}, key: key, to: to, o: o}
	info := Info{Key: key, URL: g.store.URL(key)}
	before := statOf(to)
	if before != nil {
		d.start = before.Size()
	}
	err := d.run(ctx, &info)
	if err != nil && before != nil && before.Size() == 0 {
		_ = d.truncate(0) // the download's own error is the one to report
	}
	info.Requests = d.requests + int(d.aside.Load())
	if err != nil {
		return info, naming("get", info.URL, err)
	}
	return info, nil
}

type download struct {
	call
	key   string
	to    ReadWriterAt
	o     DownloadOptions
	start int64        // the destination's size before the download, if it has a Stat method
	aside atomic.Int64 // requests for parts
	sum   *partsCRC    // of the parts stored so far; nil unless the store's checksum is a CRC

	mu  sync.Mutex
	end int64 // of the bytes that any attempt has written
}

func (d *download) run(ctx context.Context, info *Info) error {
	for {
		// The first response shows whether more requests are needed. If not, it has everything,
		// verified with the store's checksum.
		body, err := d.get(ctx, d.key, d.o.Floor, ReadOptions{}, info)
		if err != nil {
			return err
		}
		if info.Size < 2*d.o.PartSize {
			err = d.whole(ctx, info, body)
		} else {
			err = d.rest(ctx, *info, body)
		}
		if err == nil {
			return d.truncate(info.Size)
		}
		if !errors.Is(err, ErrPreconditionFailed) && !errors.Is(err, ErrNotFound) {
			return err
		}
		if err != errRestart {
			// The object was replaced during the download, so the bytes may come from two writes.
			if err := d.pause(ctx, err); err != nil {
				return err
			}
		}
		*info = Info{Key: info.Key, URL: info.URL}
	}
}

// wrote notes that the destination has bytes up to end.
func (d *download) wrote(end int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.end = max(d.end, end)
}

// truncate removes what earlier attempts have written beyond size, if the destination supports that.
func (d *download) truncate(size int64) error {
	to, ok := d.to.(truncater)
	if !ok || d.end <= size || !d.mayTruncate(to) {
		return nil
	}
	if err := to.Truncate(size); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("remove the rest of the object that was replaced meanwhile: %w", err)
	}
	return nil
}

// mayTruncate reports whether the destination, as far as it shows, is no device and holds no other data. A type
// that embeds a file inherits Stat and Truncate, which ignore an offset that it adds in WriteAt.
func (d *download) mayTruncate(to truncater) bool {
	fi := statOf(d.to)
	if fi != nil && fi.Mode()&fs.ModeDevice != 0 {
		return false
	}
	switch d.to.(type) {
	case *os.File:
		return true
	case statter:
		return fi != nil && (fi.Size() == d.end || (fi.Size() == d.start+d.end && d.addsOffset(to, fi.Size())))
	}
	return true
}

// addsOffset reports whether to.Truncate adds the offset d.start. It truncates the file to its current size,
// which changes nothing if the method is inherited, and otherwise extends the file by the offset.
func (d *download) addsOffset(to truncater, fileSize int64) bool {
	if to.Truncate(fileSize) != nil {
		return false
	}
	fi := statOf(d.to)
	return fi != nil && fi.Size() == d.start+fileSize
}

type truncater interface{ Truncate(int64) error }

type statter interface{ Stat() (fs.FileInfo, error) }

// statOf describes a destination that has a Stat method, and returns nil for any other.
func statOf(to ReadWriterAt) fs.FileInfo {
	if f, ok := to.(statter); ok {
		if fi, err := f.Stat(); err == nil {
			return fi
		}
	}
	return nil
}

// whole stores an object that is not divided into parts.
func (d *download) whole(ctx context.Context, info *Info, body io.ReadCloser) error {
	n, err := d.store(0, info.Size, d.g.resuming(ctx, *info, ReadOptions{}, body), nil)
	switch {
	case err == nil:
		if info.Size < 0 { // the response had no length
			info.Size = n
		}
		return nil
	case ctx.Err() != nil:
		return rules.ExplainLoss(ctx, err)
	case classify(err) == final:
		return err
	}
	if err := d.pause(ctx, err); err != nil {
		return err
	}
	return errRestart
}

// errRestart restarts a download.
var errRestart = fmt.Errorf("%w: read again", ErrPreconditionFailed)

// rest stores the first part and reads the others.
func (d *download) rest(parent context.Context, info Info, first io.ReadCloser) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	d.sum = newPartsCRC(info.Checksum.Algorithm, info.Size)
	var wg sync.WaitGroup
	room := make(chan struct{}, d.o.Concurrency)
	part := func(do func() error) {
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
			return
		}
		wg.Go(func() {
			defer func() { <-room }()
			if err := do(); err != nil {
				cancel(err)
			}
		})
	}
	part(func() error {
		if err := d.storePart(ctx, info, 0, first); err == nil || classify(err) == final || ctx.Err() != nil {
			return err
		}
		return d.part(ctx, info, 0)
	})
	for at := d.o.PartSize; at < info.Size && ctx.Err() == nil; at += d.o.PartSize {
		part(func() error { return d.part(ctx, info, at) })
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return cmp.Or(endOf(parent), err)
	}
	return d.compare(ctx, info)
}

// part reads one part and retries transient errors.
func (d *download) part(ctx context.Context, info Info, at int64) error {
	c := call{g: d.g}
	for {
		d.aside.Add(1)
		body, err := d.g.getRange(ctx, info, "", at, d.o.PartSize)
		if err == nil {
			err = d.storePart(ctx, info, at, body)
		}
		if err == nil || classify(err) == moved {
			return err
		}
		if err := c.pause(ctx, err); err != nil {
			return fmt.Errorf("read from byte %d on: %w", at, err)
		}
	}
}

// storePart stores one of several parts, whose first response is body, and adds it to the CRC if it is complete.
func (d *download) storePart(ctx context.Context, info Info, at int64, body io.ReadCloser) error {
	size := min(info.Size-at, d.o.PartSize)
	body = d.g.resuming(ctx, info, ReadOptions{Offset: at, Size: size}, body)
	if d.sum == nil {
		_, err := d.store(at, size, body, nil)
		return err
	}
	h := d.sum.newHash()
	_, err := d.store(at, size, body, h)
	if err == nil {
		d.sum.add(h, at+size)
	}
	return err
}

// store stores size bytes of body, or all that it has if size is negative, and writes them to h
// too, unless that is nil. It ignores any further bytes.
func (d *download) store(at, size int64, body io.ReadCloser, h hash.Hash) (done int64, err error) {
	defer body.Close()
	b := copyBuffers.Get().(*[256 << 10]byte)
	defer copyBuffers.Put(b)
	for {
		buf := b[:]
		if left := size - done; size >= 0 && left < int64(len(buf)) {
			buf = buf[:left]
		}
		var n int
		if len(buf) == 0 {
			// A whole body reports a checksum error at its end; a partial one does not.
			if n, err = body.Read(b[:1]); n > 0 {
				return done, nil
			}
		} else {
			n, err = body.Read(buf)
		}
		if n > 0 {
			written, werr := d.to.WriteAt(b[:n], at+done)
			if werr != nil {
				if written > 0 {
					d.wrote(at + done + int64(written))
				}
				return done, noRetry(fmt.Errorf("write: %w", werr))
			}
			if h != nil {
				h.Write(b[:n])
			}
			done += int64(n)
			d.wrote(at + done)
			if d.o.Progress != nil {
				d.o.Progress(int64(n))
			}
		}
		switch {
		case err == io.EOF && (done == size || size < 0):
			return done, nil
		case err == io.EOF:
			return done, fmt.Errorf("%w: %d of %d bytes", io.ErrUnexpectedEOF, done, size)
		case err != nil:
			return done, err
		}
	}
}

// compare verifies the downloaded bytes against the checksum from the first response. A SHA can't be
// computed in parts, so the bytes are read back for it.
func (d *download) compare(ctx context.Context, info Info) (err error) {
	var same, known bool
	if d.sum != nil {
		same = d.sum.checksum() == info.Checksum
		known = info.Checksum.Value != ""
	} else {
		same, known, err = info.Checksum.matches(ctx, ReaderAt(d.to, info.Size))
	}
	if known && !same {
		err = noRetry(fmt.Errorf("the bytes are not what was stored: their %s is not %s", info.Checksum.Algorithm, info.Checksum.Value))
	}
	return err
}
