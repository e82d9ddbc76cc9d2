// Package mems3 is an in-memory S3 bucket for tests. It models S3 behaviour that the embedded
// store lacks. ETags are the MD5 of the bytes, unless SSE-KMS is requested or the bucket is
// configured otherwise. If versioning is on, versions are kept and a delete leaves a marker.
// Multipart uploads and their ETags also follow S3. Tests inject faults through hooks.
package mems3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Store is one bucket. Create it with [New]. Its methods are safe for concurrent use. Access
// its fields only from a hook or while no request is in flight.
type Store struct {
	engine.InProcess
	// Bucket is returned by Settings and controls the bucket's behaviour.
	Bucket engine.Settings

	// UniqueETags gives every write its own ETag.
	UniqueETags bool
	// SmallParts allows any part to be smaller than S3's 5 MiB. Otherwise such parts are rejected on
	// completion.
	SmallParts bool
	// ForgetRefused throws away an upload whose completion was rejected because of its condition, as AWS
	// does after some conflicts. Otherwise it stays.
	ForgetRefused bool
	// ConflictsAfterChange permanently refuses to complete an upload, with ErrConflict, once
	// the object was written or deleted since the upload began, as AWS does.
	ConflictsAfterChange bool
	// IdempotentUploads lets the abort of an ended upload succeed, and also a repeated completion while
	// its version exists, as on AWS. Otherwise both are ErrNoUpload.
	IdempotentUploads bool
	// MD5UnderKMS makes the ETag the MD5 of the bytes under SSE-KMS, too.
	MD5UnderKMS bool
	// ConditionalDeletes honours the ETag of DeleteWithin. Otherwise it is ignored, as on MinIO.
	ConditionalDeletes bool
	// ListsMetadata makes List return metadata on request.
	ListsMetadata bool

	// Now is the store's clock, for dates and limits. Default: time.Now.
	Now func() time.Time
	// ErrorLag is how much too early the response for a missing object is dated. Default: two seconds, as on AWS.
	ErrorLag time.Duration
	// IgnoresLimits accepts requests past their limit, like stores that check no signatures.
	IgnoresLimits bool

	// Before is called with each request ("head", "get", "put", "list", "tags", "create-upload",
	// "upload-part", "copy-part", "complete", "abort", "uploads", "delete") before it is decided; an
	// error is the response. After is called once a put, a delete or a request of an upload was applied;
	// an error replaces the response. The key of a "list" or "uploads" is the prefix.
	Before, After func(op, key string) error

	// Puts and Heads count the requests, those that failed included.
	Puts, Heads int
	// Conditions holds the condition of each Put and CompleteUpload, in order.
	Conditions []engine.Condition

	hooks sync.Mutex // for SwapBefore

	mu      sync.Mutex
	objects map[string][]version // oldest first
	written map[string][]Written
	next    int
	uploads []*upload // oldest first
	begun   int
	ended   map[[2]string]*upload // by key and id
}

// Written is one write that became the object.
type Written struct {
	engine.Object
	Body []byte
	Tags map[string]string
}

type version struct {
	id     string
	marker bool
	Written
}

// New returns an empty bucket that keeps no versions.
func New() *Store {
	return &Store{
		Bucket:   engine.Settings{Versioning: engine.VersioningOff},
		ErrorLag: 2 * time.Second,
		objects:  make(map[string][]version),
		written:  make(map[string][]Written),
		ended:    make(map[[2]string]*upload),
	}
}

// URL implements [engine.Store].
func (s *Store) URL(key string) string { return "s3://mem/" + key }

// Settings implements [engine.Store].
func (s *Store) Settings(ctx context.Context) (engine.Settings, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Bucket, ctx.Err()
}

// Configure changes Bucket while requests may be in flight.
func (s *Store) Configure(change func(*engine.Settings)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.Bucket)
}

func (s *Store) now() time.Time {
	if s.Now == nil {
		return time.Now()
	}
	return s.Now()
}

// date returns the current time as it appears in the Date header.
func (s *Store) date() time.Time { return s.now().UTC().Truncate(time.Second) }

// SwapBefore changes Before while requests may be in flight, such as the release of an idle permit.
func (s *Store) SwapBefore(hook func(op, key string) error) (former func(op, key string) error) {
	s.hooks.Lock()
	defer s.hooks.Unlock()
	former = s.Before
	s.Before = hook
	return former
}

func (s *Store) before(op, key string) error {
	s.hooks.Lock()
	hook := s.Before
	s.hooks.Unlock()
	if hook == nil {
		return nil
	}
	return hook(op, key)
}

// LastCondition returns the last of Conditions while requests may be in flight.
func (s *Store) LastCondition() engine.Condition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Conditions[len(s.Conditions)-1]
}

func (s *Store) after(op, key string) error {
	if s.After == nil {
		return nil
	}
	return s.After(op, key)
}

// check rejects an invalid key before anything is sent.
func check(ctx context.Context, key string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", engine.ErrNotSent, err)
	}
	if key == "" || len(key) > 1024 || !utf8.ValidString(key) {
		return fmt.Errorf("key %.20q: %w", key, engine.ErrRejected)
	}
	return nil
}

func read(b engine.Body) ([]byte, error) {
	body := make([]byte, b.Size())
	if _, err := io.ReadFull(b.Reader(), body); err != nil {
		return nil, fmt.Errorf("body cut short: %v", err)
	}
	return body, nil
}

// newest returns the newest version, nil when the key was never written.
func (s *Store) newest(key string) *version {
	if vs := s.objects[key]; len(vs) > 0 {
		return &vs[len(vs)-1]
	}
	return nil
}

// find returns a live version, the newest if none is named.
func (s *Store) find(key, id string) (version, error) {
	v := s.newest(key)
	if id != "" {
		v = nil
		for i := range s.objects[key] {
			if s.objects[key][i].id == id {
				v = &s.objects[key][i]
			}
		}
	}
	if v == nil || v.marker {
		absent := version{Written: Written{Object: engine.Object{DeleteMarker: v != nil, Date: s.date().Add(-s.ErrorLag)}}}
		return absent, fmt.Errorf("%s: %w", key, engine.ErrNotFound)
	}
	return *v, nil
}

// Head implements [engine.Store].
func (s *Store) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	s.mu.Lock()
	s.Heads++
	s.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return engine.Object{}, err
	}
	if err := s.before("head", key); err != nil {
		return engine.Object{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.find(key, opts.VersionID)
	if !opts.Checksum {
		v.Checksum = engine.Checksum{}
	}
	if err == nil {
		v.Date = s.date()
	}
	return v.Object, err
}

// Get implements [engine.Store].
func (s *Store) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if err := ctx.Err(); err != nil {
		return engine.Object{}, nil, err
	}
	if err := s.before("get", key); err != nil {
		return engine.Object{}, nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.find(key, opts.VersionID)
	switch size := int64(len(v.Body)); {
	case err != nil:
		return v.Object, nil, err
	case opts.ETag != "" && opts.ETag != v.ETag:
		return engine.Object{}, nil, fmt.Errorf("%s: %w", key, engine.ErrPreconditionFailed)
	case !opts.Whole() && opts.Offset >= size:
		return engine.Object{}, nil, fmt.Errorf("%s: bytes from %d of %d: %w", key, opts.Offset, size, engine.ErrRejected)
	case opts.Size == 0 || opts.Size > size-opts.Offset:
		opts.Size = size - opts.Offset
	}
	v.Date = s.date()
	return v.Object, io.NopCloser(bytes.NewReader(v.Body[opts.Offset : opts.Offset+opts.Size])), nil
}

// Put implements [engine.Store].
func (s *Store) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := req.Condition.Check(); err != nil {
		return engine.PutResult{}, err
	}
	if err := check(ctx, key); err != nil {
		return engine.PutResult{}, err
	}
	body, err := read(req.Body)
	if err != nil {
		return engine.PutResult{}, err
	}
	s.mu.Lock()
	s.Puts++
	s.Conditions = append(s.Conditions, req.Condition)
	s.mu.Unlock()
	if err := s.before("put", key); err != nil {
		return engine.PutResult{}, err
	}
	res, err := s.apply(key, req, body)
	if err == nil {
		err = s.after("put", key)
	}
	if err != nil {
		return engine.PutResult{}, err
	}
	return res, nil
}

func (s *Store) apply(key string, req engine.PutRequest, body []byte) (engine.PutResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.holds(key, req.Condition); err != nil {
		return engine.PutResult{}, err
	}
	sse, sum := s.sum(req.SSE, body)
	return s.become(key, Written{
		Object: engine.Object{
			ETag: quote(sum, ""), SSE: sse, SSEKMSKeyID: req.SSEKMSKeyID, Headers: req.Headers, Checksum: checksum("CRC32C", body),
		},
		Body: body, Tags: req.Tags,
	}), nil
}

// holds returns an error if a condition or its limit does not hold.
func (s *Store) holds(key string, c engine.Condition) error {
	if err := c.Limit().Check(s.now()); err != nil && !s.IgnoresLimits {
		return fmt.Errorf("%s: %w", key, err)
	}
	old := s.newest(key)
	live := old != nil && !old.marker
	switch etag := c.ETag(); {
	case c.Absent() && live:
		return fmt.Errorf("%s: %w", key, engine.ErrPreconditionFailed)
	case etag != "" && !live:
		return fmt.Errorf("%s: %w", key, engine.ErrNotFound)
	case etag != "" && etag != old.ETag:
		return fmt.Errorf("%s: %w", key, engine.ErrPreconditionFailed)
	}
	return nil
}

// sum returns the effective encryption and the hash that serves as b's ETag under it.
func (s *Store) sum(sse string, b []byte) (string, [md5.Size]byte) {
	if sse == "" {
		sse = s.Bucket.DefaultSSE
	}
	var sum [md5.Size]byte
	if s.UniqueETags || (!s.MD5UnderKMS && (sse == "aws:kms" || sse == "aws:kms:dsse")) {
		rand.Read(sum[:]) // never fails
	} else {
		sum = md5.Sum(b)
	}
	return sse, sum
}

func quote(sum [md5.Size]byte, suffix string) string {
	return `"` + hex.EncodeToString(sum[:]) + suffix + `"`
}

func checksum(algorithm string, body []byte) engine.Checksum {
	c := engine.Checksum{Algorithm: algorithm}
	h := c.NewHash()
	h.Write(body)
	c.Value = base64.StdEncoding.EncodeToString(h.Sum(nil))
	return c
}

// become makes w the object.
func (s *Store) become(key string, w Written) engine.PutResult {
	w.StorageClass = s3text.UnlessStandard(w.StorageClass) // as S3 reports it
	s.next++
	v := version{id: strconv.Itoa(s.next), Written: w}
	v.Size = int64(len(w.Body))
	v.LastModified = s.now()
	v.Metadata = maps.Clone(w.Metadata)
	v.Tags = maps.Clone(w.Tags)
	if s.Bucket.Versioning == engine.VersioningOn {
		v.VersionID = v.id
		s.objects[key] = append(s.objects[key], v)
	} else {
		s.objects[key] = []version{v}
	}
	s.written[key] = append(s.written[key], v.Written)
	s.changed(key)
	return engine.PutResult{ETag: v.ETag, VersionID: v.VersionID, Date: s.date(), SSE: v.SSE}
}

// Tags implements [engine.Store].
func (s *Store) Tags(ctx context.Context, key, versionID string) (map[string]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := s.before("tags", key); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.find(key, versionID)
	return maps.Clone(v.Tags), err
}

// Delete implements [engine.Store].
func (s *Store) Delete(ctx context.Context, key string) error {
	if err := check(ctx, key); err != nil {
		return err
	}
	if err := s.before("delete", key); err != nil {
		return err
	}
	s.Remove(key)
	return s.after("delete", key)
}

// DeleteWithin implements [engine.Store].
func (s *Store) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	if err := check(ctx, key); err != nil {
		return engine.PutResult{}, err
	}
	if req.Limit.IsZero() {
		return engine.PutResult{}, fmt.Errorf("%s: a delete without a limit: %w", key, engine.ErrRejected)
	}
	if err := s.before("delete", key); err != nil {
		return engine.PutResult{}, err
	}
	var c engine.Condition
	if s.ConditionalDeletes {
		c = engine.IfMatch(req.ETag)
	}
	s.mu.Lock()
	err := s.holds(key, c.Within(req.Limit))
	res := engine.PutResult{Date: s.date()}
	if err == nil {
		res.VersionID = s.remove(key)
	}
	s.mu.Unlock()
	if err == nil {
		err = s.after("delete", key)
	}
	if err != nil {
		return engine.PutResult{}, err
	}
	return res, nil
}

// Remove deletes an object, bypassing s3fence.
func (s *Store) Remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(key)
}

// remove returns the id of the delete marker, if it leaves one.
func (s *Store) remove(key string) (marker string) {
	if s.Bucket.Versioning == engine.VersioningOn {
		s.next++
		marker = strconv.Itoa(s.next)
		v := version{id: marker, marker: true}
		v.LastModified = s.now()
		s.objects[key] = append(s.objects[key], v)
	} else {
		delete(s.objects, key)
	}
	s.changed(key)
	return marker
}

// Traits implements [engine.Store].
func (s *Store) Traits() engine.Traits { return engine.Traits{UniqueETags: s.UniqueETags} }
