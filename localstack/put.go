package localstack

import (
	"context"
	"crypto/md5"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"unicode/utf8"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// Put implements [engine.Store].
func (s *store) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	res, err := s.put(ctx, key, req)
	if err != nil {
		return engine.PutResult{}, s.failWrite(ctx, "put", key, err)
	}
	return res, nil
}

func (s *store) put(ctx context.Context, key string, req engine.PutRequest) (res engine.PutResult, err error) {
	if err := req.Condition.Check(); err != nil {
		return res, err
	}
	if err := s.enter(ctx, key); err != nil {
		return res, err
	}
	defer s.l.calls.Done()
	crypt, err := newEncryption(req.SSE, req.SSEKMSKeyID)
	if err != nil {
		return res, err
	}
	headers, tags, err := encode(req.Headers, crypt, req.Tags)
	if err != nil {
		return res, err
	}

	// A write that will be rejected anyway need not send its bytes.
	if _, err := s.decide(ctx, s.l.r, key, req.Condition); err != nil {
		return res, err
	}
	w := row{blob: newBlobName(s.l.id), size: req.Body.Size(), headers: headers}
	if w.etag, w.crc32c, err = s.receive(ctx, w.blob, req.Body.Reader(), w.size, crypt, nil); err != nil {
		return res, err
	}
	var old string
	err = s.l.write(ctx, func(ctx context.Context, tx *sql.Conn) (err error) {
		res = crypt.result(w.etag, s.l.date())
		old, err = s.replace(ctx, tx, key, req.Condition, w, tags)
		return err
	})
	if err := s.l.written(w.blob, err); err != nil {
		return res, err
	}
	if old != "" {
		s.l.discard(ctx, old)
	}
	return res, nil
}

// receive stores a body. Its ETag is its MD5, or random. If also is not nil, it gets a copy of
// the bytes.
func (s *store) receive(
	ctx context.Context, name string, body io.Reader, size int64, crypt encryption, also hash.Hash,
) (etag string, crc32c uint32, err error) {
	var to []io.Writer
	if also != nil {
		to = append(to, also)
	}
	if !s.hashed(crypt) {
		crc32c, err = s.l.blobs.receive(ctx, name, body, size, to...)
		return crypt.etag(), crc32c, err
	}
	sum := md5.New()
	crc32c, err = s.l.blobs.receive(ctx, name, body, size, append(to, sum)...)
	return hex.EncodeToString(sum.Sum(nil)), crc32c, err
}

// written finishes a write whose row names a new body, according to the outcome of its
// transaction.
func (l *Local) written(name string, err error) error {
	if _, unknown := errors.AsType[*commitError](err); unknown {
		return err // a row may name the body: it stays until the next Open decides
	}
	if err != nil {
		_ = l.blobs.remove(name)
		return err
	}
	// The write is durable. A body that can't be moved is read from where it is.
	_ = l.blobs.settle(name)
	return nil
}

// replace writes an object's row if c holds, and returns its previous body. Only the COMMIT
// follows the decision, and no other write happens in between.
func (s *store) replace(ctx context.Context, tx *sql.Conn, key string, c engine.Condition, w row, tags string) (old string, err error) {
	if old, err = s.decide(ctx, tx, key, c); err != nil {
		return "", err
	}
	if old != "" {
		if _, err := tx.ExecContext(ctx, "INSERT INTO garbage VALUES (?)", old); err != nil {
			return "", err
		}
	}
	if err := s.overtake(ctx, tx, key); err != nil {
		return "", err
	}
	_, err = tx.ExecContext(ctx, `INSERT INTO objects
		(bucket, key, etag, blob, size, crc32c, modified, headers, tags) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT (bucket, key) DO UPDATE SET etag = excluded.etag, blob = excluded.blob, size = excluded.size,
			crc32c = excluded.crc32c, modified = excluded.modified, headers = excluded.headers, tags = excluded.tags`,
		s.bucket, []byte(key), w.etag, w.blob, w.size, int64(w.crc32c), s.l.now().UnixNano(), w.headers, tags)
	return old, err
}

// decide returns the body that a write under c would replace, or the reason why the write is rejected.
func (s *store) decide(ctx context.Context, q querier, key string, c engine.Condition) (blob string, err error) {
	if err := c.Limit().Check(s.l.now()); err != nil {
		return "", err
	}
	w, err := s.lookup(ctx, q, key)
	switch {
	case errors.Is(err, guard.ErrNotFound) && c.Absent():
		return "", nil
	case err != nil:
		return "", err
	case c.Absent():
		return "", fmt.Errorf("%w: the object exists", guard.ErrPreconditionFailed)
	case w.etag != c.ETag():
		return "", fmt.Errorf("%w: the object's ETag is %q, not %q", guard.ErrPreconditionFailed, w.etag, c.ETag())
	}
	return w.blob, nil
}

// encode returns headers and tags as JSON. JSON would replace invalid UTF-8, so encode rejects it:
// stored values must be returned exactly.
func encode(h guard.Headers, crypt encryption, tags map[string]string) (headers, encodedTags string, err error) {
	texts := []string{
		h.ContentType, h.ContentEncoding, h.ContentDisposition, h.ContentLanguage, h.CacheControl,
		h.Expires, h.WebsiteRedirect, h.StorageClass, crypt.KMSKeyID,
	}
	for _, m := range []map[string]string{h.Metadata, tags} {
		for k, v := range m {
			texts = append(texts, k, v)
		}
	}
	for _, t := range texts {
		if !utf8.ValidString(t) {
			return "", "", fmt.Errorf("%w: header, metadata or tag %q is not UTF-8", engine.ErrRejected, t)
		}
	}
	if err := checkAttributes(h, tags); err != nil {
		return "", "", err
	}
	h.StorageClass = s3text.UnlessStandard(h.StorageClass) // as S3 reports it
	hs, err := json.Marshal(storedObject{storedHeaders: storedHeaders(h), encryption: crypt})
	if err != nil {
		return "", "", err
	}
	ts, err := json.Marshal(tags)
	return string(hs), string(ts), err
}
