package mems3

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// An upload is a multipart upload in progress.
type upload struct {
	engine.Upload
	req   engine.UploadRequest
	parts map[int]part
	// changed is set if the object was written or deleted after the upload began.
	changed bool

	// A completed upload remembers its parts, its response and the version that it became.
	completed []engine.Part
	result    engine.PutResult
	version   string
}

type part struct {
	sum  [md5.Size]byte // its ETag
	body []byte
}

const minPart = 5 << 20

// CreateUpload implements [engine.Store].
func (s *Store) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	if err := check(ctx, key); err != nil {
		return engine.Upload{}, err
	}
	if err := s.before("create-upload", key); err != nil {
		return engine.Upload{}, err
	}
	if req.Checksum != "" && (engine.Checksum{Algorithm: req.Checksum}).NewHash() == nil {
		return engine.Upload{}, fmt.Errorf("checksum %q: %w", req.Checksum, engine.ErrRejected)
	}
	s.mu.Lock()
	s.begun++
	u := &upload{
		Upload: engine.Upload{Key: key, ID: fmt.Sprintf("upload-%d", s.begun), Checksum: req.Checksum, Initiated: s.now()},
		req:    req, parts: make(map[int]part),
	}
	u.req.Headers.Metadata = maps.Clone(req.Headers.Metadata)
	u.req.Tags = maps.Clone(req.Tags)
	s.uploads = append(s.uploads, u)
	s.mu.Unlock()
	if err := s.after("create-upload", key); err != nil {
		return engine.Upload{}, err
	}
	return u.Upload, nil
}

// under returns the upload in progress. The mutex is held.
func (s *Store) under(up engine.Upload) (*upload, error) {
	for _, u := range s.uploads {
		if u.ID == up.ID && u.Key == up.Key {
			return u, nil
		}
	}
	return nil, fmt.Errorf("upload %q of %s: %w", up.ID, up.Key, engine.ErrNoUpload)
}

// forget ends an upload. The mutex is held.
func (s *Store) forget(u *upload) {
	s.uploads = slices.DeleteFunc(s.uploads, func(o *upload) bool { return o == u })
	u.parts = nil
	if s.IdempotentUploads {
		s.ended[[2]string{u.Key, u.ID}] = u
	}
}

// replay returns the response to an earlier completion with the same parts, while its version exists.
// AWS ignores the condition then. The mutex is held.
func (s *Store) replay(up engine.Upload, parts []engine.Part) (engine.PutResult, bool) {
	u := s.ended[[2]string{up.Key, up.ID}]
	same := func(a, b engine.Part) bool { return a.Number == b.Number && a.ETag == b.ETag }
	if u == nil || u.version == "" || !slices.EqualFunc(u.completed, parts, same) {
		return engine.PutResult{}, false
	}
	_, err := s.find(up.Key, u.version)
	res := u.result
	res.Date = s.date()
	return res, err == nil
}

// UploadPart implements [engine.Store].
func (s *Store) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	if err := check(ctx, up.Key); err != nil {
		return engine.Part{}, err
	}
	b, err := read(body)
	if err != nil {
		return engine.Part{}, err
	}
	return s.part("upload-part", up, number, func() ([]byte, error) { return b, nil })
}

// CopyPart implements [engine.Store].
func (s *Store) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	if err := check(ctx, up.Key); err != nil {
		return engine.Part{}, err
	}
	if src.ETag == "" {
		return engine.Part{}, errors.Join(engine.ErrRejected, errors.New("a copy without a source ETag"))
	}
	return s.part("copy-part", up, number, func() ([]byte, error) {
		v, err := s.find(src.Key, src.VersionID)
		switch end := src.Offset + src.Size; {
		case err != nil:
			return nil, err
		case v.ETag != src.ETag:
			return nil, fmt.Errorf("%s: %w", src.Key, engine.ErrPreconditionFailed)
		case src.Size == 0:
			return v.Body, nil
		case src.Offset < 0 || src.Size < 0 || end > int64(len(v.Body)):
			return nil, fmt.Errorf("%s: bytes %d to %d of %d: %w", src.Key, src.Offset, end, len(v.Body), engine.ErrRejected)
		default:
			return v.Body[src.Offset:end], nil
		}
	})
}

// part creates a part from the result of bytes, which it calls with the mutex held.
func (s *Store) part(op string, up engine.Upload, number int, bytes func() ([]byte, error)) (engine.Part, error) {
	if err := s.before(op, up.Key); err != nil {
		return engine.Part{}, err
	}
	p, err := s.addPart(up, number, bytes)
	if err == nil {
		err = s.after(op, up.Key)
	}
	if err != nil {
		return engine.Part{}, err
	}
	return p, nil
}

func (s *Store) addPart(up engine.Upload, number int, bytes func() ([]byte, error)) (engine.Part, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u, err := s.under(up)
	if err != nil {
		return engine.Part{}, err
	}
	if number < 1 || number > 10000 {
		return engine.Part{}, fmt.Errorf("part number %d: %w", number, engine.ErrRejected)
	}
	b, err := bytes()
	if err != nil {
		return engine.Part{}, err
	}
	hashed := b
	if len(b) >= minPart && (number > 1 || len(b) >= minPart+1<<20) {
		// s3fence predicts a part's ETag only if it is the sole part and is under 6 MiB. For any other
		// part, a faster hash of the bytes will do.
		hashed = fmt.Append(nil, checksum("CRC32C", b), len(b))
	}
	_, sum := s.sum(u.req.SSE, hashed)
	p := engine.Part{Number: number, ETag: quote(sum, ""), Size: int64(len(b))}
	if u.Checksum != "" {
		p.Checksum = checksum(u.Checksum, b)
	}
	u.parts[number] = part{sum: sum, body: b}
	return p, nil
}

// CompleteUpload implements [engine.Store].
func (s *Store) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	if err := req.Condition.Check(); err != nil {
		return engine.PutResult{}, err
	}
	if err := check(ctx, up.Key); err != nil {
		return engine.PutResult{}, err
	}
	s.mu.Lock()
	s.Conditions = append(s.Conditions, req.Condition)
	s.mu.Unlock()
	if err := s.before("complete", up.Key); err != nil {
		return engine.PutResult{}, err
	}
	res, err := s.complete(up, req)
	if err == nil {
		err = s.after("complete", up.Key)
	}
	if err != nil {
		return engine.PutResult{}, err
	}
	return res, nil
}

func (s *Store) complete(up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if res, ok := s.replay(up, req.Parts); ok {
		if err := req.Condition.Limit().Check(s.now()); err != nil && !s.IgnoresLimits {
			return engine.PutResult{}, fmt.Errorf("%s: %w", up.Key, err)
		}
		return res, nil
	}
	u, err := s.under(up)
	if err != nil {
		return engine.PutResult{}, err
	}
	body, sums, err := s.assemble(u, req.Parts)
	if err != nil {
		return engine.PutResult{}, err
	}
	algorithm := u.Checksum
	if algorithm == "" {
		algorithm = "CRC32C"
	}
	whole := checksum(algorithm, body)
	if req.Checksum != (engine.Checksum{}) && (u.Checksum == "" || req.Checksum != whole) {
		return engine.PutResult{}, fmt.Errorf("%s: checksum %+v, the parts' is %+v: %w", up.Key, req.Checksum, whole, engine.ErrRejected)
	}
	if err := s.holds(up.Key, req.Condition); err != nil {
		if s.ForgetRefused && req.Condition.Limit().Check(s.now()) == nil {
			s.forget(u)
		}
		return engine.PutResult{}, err
	}
	if u.changed && s.ConflictsAfterChange {
		return engine.PutResult{}, fmt.Errorf("%s: ConditionalRequestConflict: %w", up.Key, engine.ErrConflict)
	}
	s.forget(u)
	sse, sum := s.sum(u.req.SSE, sums)
	u.result = s.become(up.Key, Written{
		Object: engine.Object{
			ETag: quote(sum, fmt.Sprintf("-%d", len(req.Parts))),
			SSE:  sse, SSEKMSKeyID: u.req.SSEKMSKeyID, Headers: u.req.Headers, Checksum: whole,
		},
		Body: body, Tags: u.req.Tags,
	})
	u.completed = slices.Clone(req.Parts)
	u.version = s.newest(up.Key).id
	return u.result, nil
}

// assemble returns the parts' bytes and their concatenated MD5 sums.
func (s *Store) assemble(u *upload, parts []engine.Part) (body, sums []byte, err error) {
	if len(parts) == 0 {
		return nil, nil, fmt.Errorf("%s: an upload of no parts: %w", u.Key, engine.ErrRejected)
	}
	var bodies [][]byte
	for i, p := range parts {
		have, ok := u.parts[p.Number]
		switch {
		case i > 0 && p.Number <= parts[i-1].Number:
			return nil, nil, fmt.Errorf("%s: part %d after part %d: %w", u.Key, p.Number, parts[i-1].Number, engine.ErrRejected)
		case !ok || quote(have.sum, "") != p.ETag:
			return nil, nil, fmt.Errorf("%s: no part %d with ETag %s: %w", u.Key, p.Number, p.ETag, engine.ErrRejected)
		case i < len(parts)-1 && len(have.body) < minPart && !s.SmallParts:
			return nil, nil, fmt.Errorf("%s: part %d has %d bytes: %w", u.Key, p.Number, len(have.body), engine.ErrRejected)
		}
		bodies = append(bodies, have.body)
		sums = append(sums, have.sum[:]...)
	}
	return bytes.Join(bodies, nil), sums, nil
}

// AbortUpload implements [engine.Store].
func (s *Store) AbortUpload(ctx context.Context, up engine.Upload) error {
	if err := check(ctx, up.Key); err != nil {
		return err
	}
	if err := s.before("abort", up.Key); err != nil {
		return err
	}
	s.mu.Lock()
	u, err := s.under(up)
	if err == nil {
		s.forget(u)
	} else if s.ended[[2]string{up.Key, up.ID}] != nil {
		err = nil // AWS returns 204 for an upload that was completed or aborted
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return s.after("abort", up.Key)
}

// Uploads implements [engine.Store]. It lists a snapshot taken at the start.
func (s *Store) Uploads(ctx context.Context, prefix string) iter.Seq2[engine.Upload, error] {
	return func(yield func(engine.Upload, error) bool) {
		err := ctx.Err()
		if err == nil {
			err = s.before("uploads", prefix)
		}
		if err != nil {
			yield(engine.Upload{}, err)
			return
		}
		s.mu.Lock()
		uploads := slices.Clone(s.uploads)
		s.mu.Unlock()
		for _, u := range uploads {
			if !strings.HasPrefix(u.Key, prefix) {
				continue
			}
			if err := ctx.Err(); err != nil {
				yield(engine.Upload{}, err)
				return
			}
			if !yield(engine.Upload{Key: u.Key, ID: u.ID, Initiated: u.Initiated}, nil) {
				return
			}
		}
	}
}
