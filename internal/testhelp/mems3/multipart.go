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

	"github.com/s3fence/s3fence/guard"
)

// An upload is a multipart upload in progress.
type upload struct {
	guard.Upload
	req   guard.UploadRequest
	parts map[int]part
	// changed is set if the object was written or deleted after the upload began.
	changed bool

	// A completed upload remembers its parts, its response and the version that it became.
	completed []guard.Part
	result    guard.PutResult
	version   string
}

type part struct {
	sum  [md5.Size]byte // its ETag
	body []byte
}

const minPart = 5 << 20

// CreateUpload implements [guard.Store].
func (s *Store) CreateUpload(ctx context.Context, key string, req guard.UploadRequest) (guard.Upload, error) {
	if err := check(ctx, key); err != nil {
		return guard.Upload{}, err
	}
	if err := s.before("create-upload", key); err != nil {
		return guard.Upload{}, err
	}
	if req.Checksum != "" && (guard.Checksum{Algorithm: req.Checksum}).NewHash() == nil {
		return guard.Upload{}, fmt.Errorf("checksum %q: %w", req.Checksum, guard.ErrRejected)
	}
	s.mu.Lock()
	s.begun++
	u := &upload{
		Upload: guard.Upload{Key: key, ID: fmt.Sprintf("upload-%d", s.begun), Checksum: req.Checksum, Initiated: s.now()},
		req:    req, parts: make(map[int]part),
	}
	u.req.Headers.Metadata = maps.Clone(req.Headers.Metadata)
	u.req.Tags = maps.Clone(req.Tags)
	s.uploads = append(s.uploads, u)
	s.mu.Unlock()
	if err := s.after("create-upload", key); err != nil {
		return guard.Upload{}, err
	}
	return u.Upload, nil
}

// under returns the upload in progress. The mutex is held.
func (s *Store) under(up guard.Upload) (*upload, error) {
	for _, u := range s.uploads {
		if u.ID == up.ID && u.Key == up.Key {
			return u, nil
		}
	}
	return nil, fmt.Errorf("upload %q of %s: %w", up.ID, up.Key, guard.ErrNoUpload)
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
func (s *Store) replay(up guard.Upload, parts []guard.Part) (guard.PutResult, bool) {
	u := s.ended[[2]string{up.Key, up.ID}]
	same := func(a, b guard.Part) bool { return a.Number == b.Number && a.ETag == b.ETag }
	if u == nil || u.version == "" || !slices.EqualFunc(u.completed, parts, same) {
		return guard.PutResult{}, false
	}
	_, err := s.find(up.Key, u.version)
	res := u.result
	res.Date = s.date()
	return res, err == nil
}

// UploadPart implements [guard.Store].
func (s *Store) UploadPart(ctx context.Context, up guard.Upload, number int, body guard.Body) (guard.Part, error) {
	if err := check(ctx, up.Key); err != nil {
		return guard.Part{}, err
	}
	b, err := read(body)
	if err != nil {
		return guard.Part{}, err
	}
	return s.part("upload-part", up, number, func() ([]byte, error) { return b, nil })
}

// CopyPart implements [guard.Store].
func (s *Store) CopyPart(ctx context.Context, up guard.Upload, number int, src guard.CopySource) (guard.Part, error) {
	if err := check(ctx, up.Key); err != nil {
		return guard.Part{}, err
	}
	if src.ETag == "" {
		return guard.Part{}, errors.Join(guard.ErrRejected, errors.New("a copy without a source ETag"))
	}
	return s.part("copy-part", up, number, func() ([]byte, error) {
		v, err := s.find(src.Key, src.VersionID)
		switch end := src.Offset + src.Size; {
		case err != nil:
			return nil, err
		case v.ETag != src.ETag:
			return nil, fmt.Errorf("%s: %w", src.Key, guard.ErrPreconditionFailed)
		case src.Size == 0:
			return v.Body, nil
		case src.Offset < 0 || src.Size < 0 || end > int64(len(v.Body)):
			return nil, fmt.Errorf("%s: bytes %d to %d of %d: %w", src.Key, src.Offset, end, len(v.Body), guard.ErrRejected)
		default:
			return v.Body[src.Offset:end], nil
		}
	})
}

// part creates a part from the result of bytes, which it calls with the mutex held.
func (s *Store) part(op string, up guard.Upload, number int, bytes func() ([]byte, error)) (guard.Part, error) {
	if err := s.before(op, up.Key); err != nil {
		return guard.Part{}, err
	}
	p, err := s.addPart(up, number, bytes)
	if err == nil {
		err = s.after(op, up.Key)
	}
	if err != nil {
		return guard.Part{}, err
	}
	return p, nil
}

func (s *Store) addPart(up guard.Upload, number int, bytes func() ([]byte, error)) (guard.Part, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u, err := s.under(up)
	if err != nil {
		return guard.Part{}, err
	}
	if number < 1 || number > 10000 {
		return guard.Part{}, fmt.Errorf("part number %d: %w", number, guard.ErrRejected)
	}
	b, err := bytes()
	if err != nil {
		return guard.Part{}, err
	}
	hashed := b
	if len(b) >= minPart && (number > 1 || len(b) >= minPart+1<<20) {
		// s3fence predicts a part's ETag only if it is the sole part and is under 6 MiB. For any other
		// part, a faster hash of the bytes will do.
		hashed = fmt.Append(nil, checksum("CRC32C", b), len(b))
	}
	_, sum := s.sum(u.req.SSE, hashed)
	p := guard.Part{Number: number, ETag: quote(sum, ""), Size: int64(len(b))}
	if u.Checksum != "" {
		p.Checksum = checksum(u.Checksum, b)
	}
	u.parts[number] = part{sum: sum, body: b}
	return p, nil
}

// CompleteUpload implements [guard.Store].
func (s *Store) CompleteUpload(ctx context.Context, up guard.Upload, req guard.CompleteRequest) (guard.PutResult, error) {
	if err := req.Condition.Check(); err != nil {
		return guard.PutResult{}, err
	}
	if err := check(ctx, up.Key); err != nil {
		return guard.PutResult{}, err
	}
	s.mu.Lock()
	s.Conditions = append(s.Conditions, req.Condition)
	s.mu.Unlock()
	if err := s.before("complete", up.Key); err != nil {
		return guard.PutResult{}, err
	}
	res, err := s.complete(up, req)
	if err == nil {
		err = s.after("complete", up.Key)
	}
	if err != nil {
		return guard.PutResult{}, err
	}
	return res, nil
}

func (s *Store) complete(up guard.Upload, req guard.CompleteRequest) (guard.PutResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if res, ok := s.replay(up, req.Parts); ok {
		if err := req.Condition.Limit().Check(s.now()); err != nil && !s.IgnoresLimits {
			return guard.PutResult{}, fmt.Errorf("%s: %w", up.Key, err)
		}
		return res, nil
	}
	u, err := s.under(up)
	if err != nil {
		return guard.PutResult{}, err
	}
	body, sums, err := s.assemble(u, req.Parts)
	if err != nil {
		return guard.PutResult{}, err
	}
	algorithm := u.Checksum
	if algorithm == "" {
		algorithm = "CRC32C"
	}
	whole := checksum(algorithm, body)
	if req.Checksum != (guard.Checksum{}) && (u.Checksum == "" || req.Checksum != whole) {
		return guard.PutResult{}, fmt.Errorf("%s: checksum %+v, the parts' is %+v: %w", up.Key, req.Checksum, whole, guard.ErrRejected)
	}
	if err := s.holds(up.Key, req.Condition); err != nil {
		if s.ForgetRefused && req.Condition.Limit().Check(s.now()) == nil {
			s.forget(u)
		}
		return guard.PutResult{}, err
	}
	if u.changed && s.ConflictsAfterChange {
		return guard.PutResult{}, fmt.Errorf("%s: ConditionalRequestConflict: %w", up.Key, guard.ErrConflict)
	}
	s.forget(u)
	sse, sum := s.sum(u.req.SSE, sums)
	u.result = s.become(up.Key, Written{
		Object: guard.Object{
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
func (s *Store) assemble(u *upload, parts []guard.Part) (body, sums []byte, err error) {
	if len(parts) == 0 {
		return nil, nil, fmt.Errorf("%s: an upload of no parts: %w", u.Key, guard.ErrRejected)
	}
	var bodies [][]byte
	for i, p := range parts {
		have, ok := u.parts[p.Number]
		switch {
		case i > 0 && p.Number <= parts[i-1].Number:
			return nil, nil, fmt.Errorf("%s: part %d after part %d: %w", u.Key, p.Number, parts[i-1].Number, guard.ErrRejected)
		case !ok || quote(have.sum, "") != p.ETag:
			return nil, nil, fmt.Errorf("%s: no part %d with ETag %s: %w", u.Key, p.Number, p.ETag, guard.ErrRejected)
		case i < len(parts)-1 && len(have.body) < minPart && !s.SmallParts:
			return nil, nil, fmt.Errorf("%s: part %d has %d bytes: %w", u.Key, p.Number, len(have.body), guard.ErrRejected)
		}
		bodies = append(bodies, have.body)
		sums = append(sums, have.sum[:]...)
	}
	return bytes.Join(bodies, nil), sums, nil
}

// AbortUpload implements [guard.Store].
func (s *Store) AbortUpload(ctx context.Context, up guard.Upload) error {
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

// Uploads implements [guard.Store]. It lists a snapshot taken at the start.
func (s *Store) Uploads(ctx context.Context, prefix string) iter.Seq2[guard.Upload, error] {
	return func(yield func(guard.Upload, error) bool) {
		err := ctx.Err()
		if err == nil {
			err = s.before("uploads", prefix)
		}
		if err != nil {
			yield(guard.Upload{}, err)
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
				yield(guard.Upload{}, err)
				return
			}
			if !yield(guard.Upload{Key: u.Key, ID: u.ID, Initiated: u.Initiated}, nil) {
				return
			}
		}
	}
}
