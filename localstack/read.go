package localstack

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// A row is an object's database row.
type row struct {
	etag     string
	blob     string
	size     int64
	crc32c   uint32
	modified int64
	headers  string
}

func (r row) object(withChecksum bool) (engine.Object, error) {
	o := engine.Object{ETag: r.etag, Size: r.size, LastModified: time.Unix(0, r.modified).UTC()}
	var h storedObject
	if err := json.Unmarshal([]byte(r.headers), &h); err != nil {
		return engine.Object{}, fmt.Errorf("stored headers: %w", err)
	}
	o.Headers = guard.Headers(h.storedHeaders)
	o.SSE = h.SSE
	o.SSEKMSKeyID = h.KMSKeyID
	o.SSESimulated = h.SSE != ""
	if withChecksum {
		o.Checksum = checksum(r.crc32c)
		if h.Checksum != nil {
			o.Checksum = engine.Checksum(*h.Checksum)
		}
	}
	return o, nil
}

func checksum(crc32c uint32) engine.Checksum {
	return engine.Checksum{Algorithm: "CRC32C", Value: base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32c))}
}

// A storedObject is the content of the headers column.
type storedObject struct {
	storedHeaders
	encryption
	// Checksum is set if the upload requested an algorithm other than CRC-32C.
	Checksum *storedChecksum `json:"checksum,omitempty"`
}

type storedChecksum struct {
	Algorithm string `json:"algorithm"`
	Value     string `json:"value"`
}

// storedHeaders fixes the names in the database, whatever Go calls the fields.
type storedHeaders struct {
	ContentType        string            `json:"content-type,omitempty"`
	ContentEncoding    string            `json:"content-encoding,omitempty"`
	ContentDisposition string            `json:"content-disposition,omitempty"`
	ContentLanguage    string            `json:"content-language,omitempty"`
	CacheControl       string            `json:"cache-control,omitempty"`
	Expires            string            `json:"expires,omitempty"`
	WebsiteRedirect    string            `json:"website-redirect,omitempty"`
	StorageClass       string            `json:"storage-class,omitempty"`
	ACL                string            `json:"-"`
	Metadata           map[string]string `json:"metadata,omitempty"`
}

// Head implements [engine.Store].
func (s *store) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	o, err := s.head(ctx, key, opts)
	return o, s.fail(ctx, "head", key, err)
}

func (s *store) head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	if err := s.enter(ctx, key); err != nil {
		return engine.Object{}, err
	}
	defer s.l.calls.Done()
	if err := checkVersion(opts.VersionID); err != nil {
		return engine.Object{}, err
	}
	date := s.l.date() // before the read, so that the result never seems newer than it is
	w, err := s.lookup(ctx, s.l.r, key)
	if errors.Is(err, guard.ErrNotFound) {
		return engine.Object{Date: date}, err
	}
	if err != nil {
		return engine.Object{}, err
	}
	o, err := w.object(opts.Checksum)
	o.Date = date
	return o, err
}

// Get implements [engine.Store].
func (s *store) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	o, body, err := s.get(ctx, key, opts)
	if err != nil {
		return engine.Object{}, nil, s.fail(ctx, "get", key, err)
	}
	return o, body, nil
}

func (s *store) get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if err := s.enter(ctx, key); err != nil {
		return engine.Object{}, nil, err
	}
	defer s.l.calls.Done()
	if err := checkVersion(opts.VersionID); err != nil {
		return engine.Object{}, nil, err
	}
	var w row
	var date time.Time
	f, err := s.l.openFound(func() (blob string, err error) {
		date = s.l.date()
		w, err = s.lookup(ctx, s.l.r, key)
		return w.blob, err
	})
	if err != nil {
		return engine.Object{}, nil, err
	}
	o, err := w.object(opts.Whole())
	if err != nil {
		return engine.Object{}, nil, errors.Join(err, f.Close())
	}
	o.Date = date
	switch {
	case opts.ETag != "" && opts.ETag != w.etag:
		err = fmt.Errorf("%w: the object's ETag is %q, not %q", guard.ErrPreconditionFailed, w.etag, opts.ETag)
	case !opts.Whole() && opts.Offset >= w.size:
		err = fmt.Errorf("%w: bytes from %d of %d", engine.ErrRejected, opts.Offset, w.size)
	}
	if err != nil {
		return engine.Object{}, nil, errors.Join(err, f.Close())
	}
	if !opts.Whole() {
		n := w.size - opts.Offset
		if opts.Size > 0 {
			n = min(n, opts.Size)
		}
		return o, partReader{contextReader{ctx, io.NewSectionReader(f, opts.Offset, n)}, f}, nil
	}
	return o, newBodyReader(ctx, f, s.URL(key), w), nil
}

// A partReader reads a range of a body. No checksum is stored for a range.
type partReader struct {
	io.Reader
	io.Closer
}

// openFound opens the body that find names, and calls find again if the body was replaced in
// the meantime.
func (l *Local) openFound(find func() (blob string, err error)) (*os.File, error) {
	failed := ""
	cause := fs.ErrNotExist // on Windows, a file that is being deleted denies access
	for range readTries {
		blob, err := find()
		if err != nil {
			return nil, err
		}
		if blob == failed { // nothing has replaced it
			if !errors.Is(cause, fs.ErrNotExist) {
				return nil, cause
			}
			return nil, fmt.Errorf("its file %s is missing: it was damaged, write it again", l.blobs.settled(blob))
		}
		f, err := l.blobs.open(blob)
		if err == nil {
			return f, nil
		}
		failed = blob
		cause = err
	}
	return nil, fmt.Errorf("overwritten %d times while it was being opened: try again", readTries)
}
