package localstack

import (
	"context"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// S3's limits. The minimum size applies to all parts but the last.
const (
	maxParts = 10_000
	minPart  = 5 << 20
)

// CreateUpload implements [engine.Store].
func (s *store) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	up, err := s.createUpload(ctx, key, req)
	return up, s.failWrite(ctx, "create an upload of", key, err)
}

func (s *store) createUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	if err := s.enter(ctx, key); err != nil {
		return engine.Upload{}, err
	}
	defer s.l.calls.Done()
	crypt, err := newEncryption(req.SSE, req.SSEKMSKeyID)
	if err != nil {
		return engine.Upload{}, err
	}
	switch req.Checksum {
	case "", "CRC32", "CRC32C", "CRC64NVME":
	default:
		return engine.Upload{}, fmt.Errorf("%w: checksum %q: a full-object checksum of parts needs CRC32, CRC32C or CRC64NVME", engine.ErrRejected, req.Checksum)
	}
	headers, tags, err := encode(req.Headers, crypt, req.Tags)
	if err != nil {
		return engine.Upload{}, err
	}
	// The id starts with the time, so that a key's uploads sort in creation order.
	now := s.l.now().UnixNano()
	id := fmt.Sprintf("%016x-%s", now, randomHex(16))
	err = s.l.write(ctx, func(ctx context.Context, tx *sql.Conn) error {
		_, err := tx.ExecContext(ctx, `INSERT INTO uploads
			(bucket, key, id, checksum, initiated, headers, tags) VALUES (?, ?, ?, ?, ?, ?, ?)`,
			s.bucket, []byte(key), id, req.Checksum, now, headers, tags)
		return err
	})
	if err != nil {
		return engine.Upload{}, err
	}
	return engine.Upload{Key: key, ID: id, Checksum: req.Checksum}, nil
}

// An uploadRow is an upload's database row.
type uploadRow struct {
	checksum, headers, tags string
	object                  storedObject // headers, decoded
	overtaken               bool
}

// objectHeaders are the headers that the object gets, with its checksum if the
// upload asked for one.
func (u uploadRow) objectHeaders(sum hash.Hash) (string, error) {
	if sum == nil {
		return u.headers, nil
	}
	h := u.object
	h.Checksum = &storedChecksum{u.checksum, base64.StdEncoding.EncodeToString(sum.Sum(nil))}
	b, err := json.Marshal(h)
	return string(b), err
}

func (s *store) upload(ctx context.Context, q querier, up engine.Upload) (u uploadRow, err error) {
	err = q.QueryRowContext(ctx, `SELECT checksum, headers, tags, headers ->> 'overtaken' IS NOT NULL
		FROM uploads WHERE bucket = ? AND key = ? AND id = ?`, s.bucket, []byte(up.Key), up.ID).
		Scan(&u.checksum, &u.headers, &u.tags, &u.overtaken)
	if errors.Is(err, sql.ErrNoRows) {
		err = fmt.Errorf("%w: %q: it was completed or aborted", engine.ErrNoUpload, up.ID)
	}
	if err != nil {
		return u, err
	}
	if err := json.Unmarshal([]byte(u.headers), &u.object); err != nil {
		return u, fmt.Errorf("stored headers: %w", err)
	}
	return u, nil
}

// overtake invalidates the open uploads of key, if the options ask for that. The mark goes into the
// headers, which no object will get. A new column would change the format of every directory.
func (s *store) overtake(ctx context.Context, tx *sql.Conn, key string) error {
	if !s.l.opts.ConflictAsAWS {
		return nil
	}
	_, err := tx.ExecContext(ctx, "UPDATE uploads SET headers = json_set(headers, '$.overtaken', 1) WHERE bucket = ? AND key = ?", s.bucket, []byte(key))
	return err
}

// UploadPart implements [engine.Store].
func (s *store) UploadPart(ctx context.Context, up engine.Upload, number int, body guard.Body) (engine.Part, error) {
	p, err := s.uploadPart(ctx, up, number, func() (partSource, error) {
		return partSource{body: body.Reader(), size: body.Size()}, nil
	})
	return p, s.failWrite(ctx, fmt.Sprintf("upload part %d of", number), up.Key, err)
}

// CopyPart implements [engine.Store]. A copy of a whole object is checked against the object's
// CRC-32C. For a range, only the file's size is checked.
func (s *store) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	p, err := s.uploadPart(ctx, up, number, func() (partSource, error) {
		from, err := s.copySource(ctx, src)
		if err != nil {
			return from, fmt.Errorf("copy from %s: %w", s.URL(src.Key), err)
		}
		return from, nil
	})
	return p, s.failWrite(ctx, fmt.Sprintf("copy part %d of", number), up.Key, err)
}

// A partSource is where the bytes of a part come from.
type partSource struct {
	body   io.Reader
	size   int64
	file   *os.File // to close, if not nil
	crc32c *uint32  // the expected checksum, if not nil
}

func (s *store) copySource(ctx context.Context, src engine.CopySource) (partSource, error) {
	if err := engine.CheckKey(src.Key); err != nil {
		return partSource{}, fmt.Errorf("%w: %w", engine.ErrRejected, err)
	}
	if src.ETag == "" {
		return partSource{}, fmt.Errorf("%w: a copy needs the source's expected ETag", engine.ErrRejected)
	}
	if err := checkVersion(src.VersionID); err != nil {
		return partSource{}, err
	}
	var w row
	f, err := s.l.openFound(func() (blob string, err error) {
		w, err = s.lookup(ctx, s.l.r, src.Key)
		if err == nil && w.etag != src.ETag {
			err = fmt.Errorf("%w: its ETag is %q, not %q", guard.ErrPreconditionFailed, w.etag, src.ETag)
		}
		return w.blob, err
	})
	if err != nil {
		return partSource{}, err
	}
	from, err := fileRange(f, w, src.Offset, src.Size)
	if err != nil {
		return partSource{}, errors.Join(err, f.Close())
	}
	return from, nil
}

// fileRange returns a range of an object's file. A size of 0 means the whole file.
func fileRange(f *os.File, w row, offset, size int64) (partSource, error) {
	st, err := f.Stat()
	if err != nil {
		return partSource{}, err
	}
	if st.Size() != w.size {
		return partSource{}, fmt.Errorf("file %s does not have the %d bytes that were stored: it was damaged, write the object again", f.Name(), w.size)
	}
	if size == 0 && offset == 0 {
		size = w.size
	} else if offset < 0 || size <= 0 || size > w.size-offset {
		return partSource{}, fmt.Errorf("%w: it has %d bytes, so %d bytes at offset %d are out of range", engine.ErrRejected, w.size, size, offset)
	}
	from := partSource{body: io.NewSectionReader(f, offset, size), size: size, file: f}
	if size == w.size {
		from.crc32c = &w.crc32c
	}
	return from, nil
}

// uploadPart stores the bytes from source as a part. It calls source only if the part is
// acceptable.
func (s *store) uploadPart(ctx context.Context, up engine.Upload, number int, source func() (partSource, error)) (engine.Part, error) {
	if number < 1 || number > maxParts {
		return engine.Part{}, fmt.Errorf("%w: part numbers must be from 1 to %d", engine.ErrRejected, maxParts)
	}
	if err := s.enter(ctx, up.Key); err != nil {
		return engine.Part{}, err
	}
	defer s.l.calls.Done()
	u, err := s.upload(ctx, s.l.r, up)
	if err != nil {
		return engine.Part{}, err
	}
	from, err := source()
	if err != nil {
		return engine.Part{}, err
	}
	if from.file != nil {
		defer from.file.Close()
	}

	sum := engine.Checksum{Algorithm: u.checksum}
	h := sum.NewHash() // nil for none
	p := storedPart{number: number, blob: newBlobName(s.l.id), size: from.size}
	if p.etag, p.crc32c, err = s.receive(ctx, p.blob, from.body, from.size, u.object.encryption, h); err != nil {
		return engine.Part{}, err
	}
	if from.crc32c != nil && p.crc32c != *from.crc32c {
		_ = s.l.blobs.remove(p.blob)
		return engine.Part{}, fmt.Errorf("file %s does not match its checksum: it was damaged, write the object again", from.file.Name())
	}
	if h != nil {
		sum.Value = base64.StdEncoding.EncodeToString(h.Sum(nil))
	} else {
		sum = checksum(p.crc32c)
	}

	var old string
	err = s.l.write(ctx, func(ctx context.Context, tx *sql.Conn) (err error) {
		old, err = s.replacePart(ctx, tx, up, p)
		return err
	})
	if err := s.l.written(p.blob, err); err != nil {
		return engine.Part{}, err
	}
	if old != "" {
		s.l.discard(ctx, old)
	}
	return engine.Part{Number: number, ETag: p.etag, Size: p.size, Checksum: sum}, nil
}

// A storedPart is a part's database row.
type storedPart struct {
	number     int
	etag, blob string
	size       int64
	crc32c     uint32
}

// replacePart writes a part's row and returns the part's previous body.
func (s *store) replacePart(ctx context.Context, tx *sql.Conn, up engine.Upload, p storedPart) (old string, err error) {
	if _, err := s.upload(ctx, tx, up); err != nil {
		return "", err
	}
	err = tx.QueryRowContext(ctx, "SELECT blob FROM parts WHERE upload = ? AND number = ?", up.ID, p.number).Scan(&old)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	if err == nil && old != "" {
		_, err = tx.ExecContext(ctx, "INSERT INTO garbage VALUES (?)", old)
	}
	if err != nil {
		return "", err
	}
	_, err = tx.ExecContext(ctx, `INSERT OR REPLACE INTO parts
		(upload, number, etag, blob, size, crc32c) VALUES (?, ?, ?, ?, ?, ?)`,
		up.ID, p.number, p.etag, p.blob, p.size, int64(p.crc32c))
	return old, err
}

// AbortUpload implements [engine.Store].
func (s *store) AbortUpload(ctx context.Context, up engine.Upload) error {
	return s.failWrite(ctx, "abort the upload of", up.Key, s.abortUpload(ctx, up))
}

func (s *store) abortUpload(ctx context.Context, up engine.Upload) error {
	if err := s.enter(ctx, up.Key); err != nil {
		return err
	}
	defer s.l.calls.Done()
	var gone []string
	err := s.l.write(ctx, func(ctx context.Context, tx *sql.Conn) (err error) {
		if _, err = s.upload(ctx, tx, up); err == nil {
			gone, err = endUpload(ctx, tx, up)
		}
		return err
	})
	if err != nil {
		return err
	}
	s.l.discard(ctx, gone...)
	return nil
}
