package localstack

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

const (
	// etagBytes is not 16, so that a random ETag can't be mistaken for an MD5.
	etagBytes = 20
	// readTries limits how often a reader starts over because the body was replaced after
	// its row was read.
	readTries = 1000
)

// Store returns a bucket of the embedded store. The bucket exists from its first use, so reading from
// it returns [guard.ErrNotFound] at worst. If S3 does not allow the name, every request fails
// with [guard.ErrNoBucket].
//
// It behaves like a bucket of S3, with these particulars:
//   - Writes accept S3's encryption settings and only simulate them: the object reports
//     the requested encryption, and with SSE-KMS its ETag is random and looks like an MD5, but the
//     bytes in the directory are unencrypted. Results say so (SSESimulated).
//   - A write that fails before its commit changed nothing and says so: with [guard.ErrNotSent] when
//     its context ended, and [guard.ErrDenied] when the directory can't be written. It also fails when
//     another process holds the directory for 30 seconds, the disk is full, or the body can't be read.
//   - Only a failed commit has an unknown outcome.
//
// The ETag is 40 random hex digits, generated for every write, or with [Options].MD5ETags the
// MD5 of the bytes. The CRC-32C of every body is kept, and checked whenever the whole body is
// read. There are no versions.
//
// A time limit needs no signature here: the transaction that decides the condition and commits also
// reads the machine's clock, and excludes other writers. So a paused write is rejected based on the
// time when it resumes, whatever the state of its request. Every process that uses the directory reads
// this clock, which must not be set back.
//
// A multipart upload stays until it is completed or aborted, even if the directory is closed and opened
// again. Its completion copies the parts into one body, so it takes the time and, temporarily, the
// space of a second copy. After a rejected completion, the upload can be completed again.
func (l *Local) Store(bucket string) guard.Store { return front.Seal(&store{l: l, bucket: bucket}) }

type store struct {
	engine.InProcess
	l      *Local
	bucket string
}

type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

func (s *store) lookup(ctx context.Context, q querier, key string) (w row, err error) {
	err = q.QueryRowContext(ctx, "SELECT etag, blob, size, crc32c, modified, headers FROM objects WHERE bucket = ? AND key = ?", s.bucket, []byte(key)).
		Scan(&w.etag, &w.blob, &w.size, &w.crc32c, &w.modified, &w.headers)
	if errors.Is(err, sql.ErrNoRows) {
		err = guard.ErrNotFound
	}
	return w, err
}

// Tags implements [engine.Store].
func (s *store) Tags(ctx context.Context, key, versionID string) (map[string]string, error) {
	tags, err := s.tags(ctx, key, versionID)
	return tags, s.fail(ctx, "tags of", key, err)
}

func (s *store) tags(ctx context.Context, key, versionID string) (map[string]string, error) {
	if err := s.enter(ctx, key); err != nil {
		return nil, err
	}
	defer s.l.calls.Done()
	if err := checkVersion(versionID); err != nil {
		return nil, err
	}
	var stored string
	err := s.l.r.QueryRowContext(ctx, "SELECT tags FROM objects WHERE bucket = ? AND key = ?", s.bucket, []byte(key)).Scan(&stored)
	if errors.Is(err, sql.ErrNoRows) {
		err = guard.ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	var tags map[string]string
	if err := json.Unmarshal([]byte(stored), &tags); err != nil {
		return nil, fmt.Errorf("stored tags: %w", err)
	}
	return tags, nil
}

// Settings implements [engine.Store].
func (s *store) Settings(ctx context.Context) (engine.Settings, error) {
	if err := s.enterBucket(ctx); err != nil {
		return engine.Settings{}, s.fail(ctx, "settings of", "", err)
	}
	s.l.calls.Done()
	return engine.Settings{Versioning: engine.VersioningOff, CompletesAfterChange: !s.l.opts.ConflictAsAWS}, nil
}

// Traits implements [engine.Store].
func (s *store) Traits() engine.Traits { return engine.Traits{UniqueETags: !s.l.opts.MD5ETags} }

// URL implements [engine.Store].
func (s *store) URL(key string) string { return "s3://" + s.bucket + "/" + key }

// enter begins a call on an object, if it is allowed; the caller ends it with calls.Done.
func (s *store) enter(ctx context.Context, key string) error {
	if err := engine.CheckKey(key); err != nil {
		return fmt.Errorf("%w: %w", engine.ErrRejected, err)
	}
	return s.enterBucket(ctx)
}

func (s *store) enterBucket(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if why := badBucket(s.bucket); why != "" {
		return fmt.Errorf("%w: %q is not a valid bucket name: %s", guard.ErrNoBucket, s.bucket, why)
	}
	return s.l.enter()
}

// nullVersion is what S3 calls the only version in an unversioned bucket.
const nullVersion = "null"

func checkVersion(id string) error {
	if id != "" && id != nullVersion {
		return fmt.Errorf("%w: version %q: the embedded store keeps no versions", guard.ErrNotFound, id)
	}
	return nil
}

func badBucket(name string) string {
	edge := func(c byte) bool { return ('a' <= c && c <= 'z') || ('0' <= c && c <= '9') }
	switch {
	case len(name) < 3 || len(name) > 63:
		return "it must be 3 to 63 characters long"
	case strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != "":
		return "it may contain only lower-case letters, digits, dots and hyphens"
	case !edge(name[0]) || !edge(name[len(name)-1]):
		return "it must begin and end with a letter or a digit"
	case strings.Contains(name, ".."):
		return "it must not contain two dots in a row"
	}
	return ""
}

// fail names the call and its object.
func (s *store) fail(ctx context.Context, call, key string, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	case isFull(err):
		err = fmt.Errorf("the disk under %s is full: free some space on it, and try again: %w", s.l.dir, err)
	}
	return fmt.Errorf("%s %s: %w", call, s.URL(key), err)
}

var answers = []error{
	guard.ErrNotFound, guard.ErrNoBucket, guard.ErrPreconditionFailed, engine.ErrNoUpload, engine.ErrConflict,
	guard.ErrNotSent, guard.ErrDenied, guard.ErrUnsupported, engine.ErrRejected, engine.ErrExpired, engine.ErrNotYetValid,
}

// failWrite marks every error except a failed commit as having changed nothing, since all other
// errors occur before the commit.
func (s *store) failWrite(ctx context.Context, call, key string, err error) error {
	if err == nil {
		return nil
	}
	if _, unknown := errors.AsType[*commitError](err); !unknown && !isAnswer(err) {
		answer := engine.ErrRejected
		switch {
		case ctx.Err() != nil:
			answer = guard.ErrNotSent
		case isBusy(err):
			answer = engine.ErrConflict
		case errors.Is(err, fs.ErrPermission):
			answer = guard.ErrDenied
		}
		err = fmt.Errorf("%w: %w", answer, err)
	}
	return s.fail(ctx, call, key, err)
}

func isAnswer(err error) bool {
	for _, a := range answers {
		if errors.Is(err, a) {
			return true
		}
	}
	return false
}
