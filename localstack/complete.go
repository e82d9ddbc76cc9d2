package localstack

import (
	"cmp"
	"context"
	"crypto/md5"
	"database/sql"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"

	"github.com/s3fence/s3fence/internal/engine"
)

// CompleteUpload implements [engine.Store].
func (s *store) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	res, err := s.completeUpload(ctx, up, req)
	if err != nil {
		return engine.PutResult{}, s.failWrite(ctx, "complete the upload of", up.Key, err)
	}
	return res, nil
}

func (s *store) completeUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (res engine.PutResult, err error) {
	if err := req.Condition.Check(); err != nil {
		return res, err
	}
	if err := s.enter(ctx, up.Key); err != nil {
		return res, err
	}
	defer s.l.calls.Done()

	// A completion that will be rejected anyway need not copy its bytes.
	u, parts, err := s.completionNow(ctx, up, req.Parts)
	if err == nil || errors.Is(err, engine.ErrConflict) { // a failed condition comes before a conflict
		_, failed := s.decide(ctx, s.l.r, up.Key, req.Condition)
		err = cmp.Or(failed, err)
	}
	if err != nil {
		return res, err
	}
	whole, err := compare(req.Checksum)
	if err != nil {
		return res, err
	}
	w := row{etag: u.object.etag(), blob: newBlobName(s.l.id)}
	for _, p := range parts {
		w.size += p.size
	}
	kept := engine.Checksum{Algorithm: u.checksum}.NewHash()
	var also []io.Writer
	for _, h := range []hash.Hash{whole.h, kept} {
		if h != nil {
			also = append(also, h)
		}
	}
	from := &joined{ctx: ctx, s: s, up: up, want: req.Parts, parts: parts}
	if s.hashed(u.object.encryption) {
		from.md5s = md5.New()
	}
	w.crc32c, err = s.l.blobs.receive(ctx, w.blob, from, w.size, also...)
	from.close()
	if err == nil {
		err = whole.check()
	}
	if err == nil {
		w.headers, err = u.objectHeaders(kept)
	}
	if err != nil {
		_ = s.l.blobs.remove(w.blob)
		return res, err
	}
	if from.md5s != nil {
		w.etag = hex.EncodeToString(from.md5s.Sum(nil))
	}
	if from.md5s != nil || u.object.kms() {
		w.etag += fmt.Sprintf("-%d", len(parts))
	}

	var gone []string
	err = s.l.write(ctx, func(ctx context.Context, tx *sql.Conn) error {
		// Check again, since the upload may have been completed or aborted, or received new
		// parts.
		if _, _, err := s.completion(ctx, tx, up, req.Parts); err != nil {
			return err
		}
		res = u.object.result(w.etag, s.l.date())
		old, err := s.replace(ctx, tx, up.Key, req.Condition, w, u.tags)
		if err != nil {
			return err
		}
		if gone, err = endUpload(ctx, tx, up); err == nil && old != "" {
			gone = append(gone, old)
		}
		return err
	})
	if err := s.l.written(w.blob, err); err != nil {
		return res, err
	}
	s.l.discard(ctx, gone...)
	return res, nil
}

// completion returns an upload and the parts that its completion names, or why it can't be
// completed with them.
func (s *store) completion(ctx context.Context, q querier, up engine.Upload, want []engine.Part) (uploadRow, []storedPart, error) {
	u, err := s.upload(ctx, q, up)
	if err != nil {
		return u, nil, err
	}
	if u.overtaken {
		return u, nil, fmt.Errorf("%w: the key was written or deleted after this upload began: start another", engine.ErrConflict)
	}
	if len(want) == 0 {
		return u, nil, fmt.Errorf("%w: a completion without parts", engine.ErrRejected)
	}
	for i, p := range want[1:] {
		if p.Number <= want[i].Number {
			return u, nil, fmt.Errorf("%w: part %d after part %d: list each part once, in order", engine.ErrRejected, p.Number, want[i].Number)
		}
	}
	held, err := heldParts(ctx, q, up)
	if err != nil {
		return u, nil, err
	}
	parts := make([]storedPart, len(want))
	for i, p := range want {
		h, ok := held[p.Number]
		if !ok {
			return u, nil, fmt.Errorf("%w: part %d was never sent", engine.ErrRejected, p.Number)
		}
		if h.etag != p.ETag {
			return u, nil, fmt.Errorf("%w: part %d has ETag %q, not %q: it was sent again", engine.ErrRejected, p.Number, h.etag, p.ETag)
		}
		if h.size < minPart && i < len(want)-1 {
			return u, nil, fmt.Errorf("%w: part %d has %d bytes: all but the last must have %d", engine.ErrRejected, p.Number, h.size, minPart)
		}
		parts[i] = h
	}
	return u, parts, nil
}

// completionNow is completion outside a write transaction.
func (s *store) completionNow(ctx context.Context, up engine.Upload, want []engine.Part) (u uploadRow, parts []storedPart, err error) {
	// Read the upload and its parts from one snapshot.
	tx, err := s.l.r.BeginTx(ctx, nil)
	if err != nil {
		return u, nil, err
	}
	u, parts, err = s.completion(ctx, tx, up, want)
	return u, parts, errors.Join(err, tx.Rollback())
}

// heldParts returns the parts that were sent, by their numbers.
func heldParts(ctx context.Context, q querier, up engine.Upload) (map[int]storedPart, error) {
	rows, err := q.QueryContext(ctx, "SELECT number, etag, blob, size, crc32c FROM parts WHERE upload = ?", up.ID)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	held := map[int]storedPart{}
	for rows.Next() {
		var p storedPart
		if err := rows.Scan(&p.number, &p.etag, &p.blob, &p.size, &p.crc32c); err != nil {
			return nil, err
		}
		held[p.number] = p
	}
	return held, rows.Err()
}

// endUpload removes an upload and returns the bodies of its parts, which are now garbage.
func endUpload(ctx context.Context, tx *sql.Conn, up engine.Upload) (blobs []string, err error) {
	held, err := heldParts(ctx, tx, up)
	if err != nil {
		return nil, err
	}
	for _, p := range held {
		blobs = append(blobs, p.blob)
	}
	for _, query := range []string{
		"INSERT INTO garbage SELECT blob FROM parts WHERE upload = ?",
		"DELETE FROM parts WHERE upload = ?",
		"DELETE FROM uploads WHERE id = ?",
	} {
		if _, err := tx.ExecContext(ctx, query, up.ID); err != nil {
			return nil, err
		}
	}
	return blobs, nil
}

// A comparison compares an expected checksum with the actual one.
type comparison struct {
	want engine.Checksum
	h    hash.Hash // gets the bytes; nil when no checksum is wanted
}

func compare(want engine.Checksum) (comparison, error) {
	if want.Value == "" {
		return comparison{}, nil
	}
	c := comparison{want, want.NewHash()}
	if c.h == nil {
		return c, fmt.Errorf("%w: checksum algorithm %q is not known: use CRC32, CRC32C or CRC64NVME", engine.ErrRejected, want.Algorithm)
	}
	return c, nil
}

func (c comparison) check() error {
	if c.h == nil {
		return nil
	}
	if got := base64.StdEncoding.EncodeToString(c.h.Sum(nil)); got != c.want.Value {
		return fmt.Errorf("%w: its %s is %s, not %s", engine.ErrRejected, c.want.Algorithm, got, c.want.Value)
	}
	return nil
}

// joined reads parts one after the other, and checks each.
type joined struct {
	ctx   context.Context
	s     *store
	up    engine.Upload
	want  []engine.Part
	parts []storedPart
	md5s  hash.Hash // gets the MD5 of each part, if not nil

	i    int // the part being read
	file *os.File
	n    int64
	crc  uint32
	sum  comparison
	md5  hash.Hash
}

// Read implements io.Reader.
func (j *joined) Read(p []byte) (int, error) {
	for j.i < len(j.parts) {
		if j.file == nil {
			if err := j.open(); err != nil {
				return 0, fmt.Errorf("part %d: %w", j.want[j.i].Number, err)
			}
		}
		n, err := j.file.Read(p)
		j.n += int64(n)
		j.crc = crc32.Update(j.crc, castagnoli, p[:n])
		for _, h := range []hash.Hash{j.sum.h, j.md5} {
			if h != nil {
				h.Write(p[:n])
			}
		}
		if n > 0 || err != io.EOF {
			return n, err
		}
		if err := j.finish(); err != nil {
			return 0, fmt.Errorf("part %d: %w", j.want[j.i].Number, err)
		}
	}
	return 0, io.EOF
}

// open starts part i. If its file is missing, the part may have been uploaded again with identical
// content. Otherwise the upload's state explains why.
func (j *joined) open() (err error) {
	known := true
	find := func() (string, error) {
		if !known {
			_, parts, err := j.s.completionNow(j.ctx, j.up, j.want)
			if err != nil {
				return "", err
			}
			j.parts = parts
		}
		known = false
		return j.parts[j.i].blob, nil
	}
	if j.sum, err = compare(j.want[j.i].Checksum); err != nil {
		return err
	}
	if j.file, err = j.s.l.openFound(find); err != nil {
		return err
	}
	j.n = 0
	j.crc = 0
	if j.md5s != nil {
		j.md5 = md5.New()
	}
	return nil
}

// finish ends part i.
func (j *joined) finish() error {
	p := j.parts[j.i]
	if j.n != p.size || j.crc != p.crc32c {
		return fmt.Errorf("file %s has changed since it was stored: it was damaged, send the part again", j.file.Name())
	}
	if err := j.sum.check(); err != nil {
		return err
	}
	if j.md5s != nil {
		j.md5s.Write(j.md5.Sum(nil))
	}
	j.close()
	j.i++
	return nil
}

func (j *joined) close() {
	if j.file != nil {
		_ = j.file.Close()
		j.file = nil
	}
}
