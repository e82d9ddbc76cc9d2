package localstack

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// Delete implements [engine.Store].
func (s *store) Delete(ctx context.Context, key string) error {
	if err := s.remove(ctx, key, engine.DeleteRequest{}); !errors.Is(err, guard.ErrNotFound) {
		return s.failWrite(ctx, "delete", key, err)
	}
	return nil
}

// DeleteWithin implements [engine.Store]. It honours req.ETag.
func (s *store) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	err := engine.IfAbsent().Within(req.Limit).Check()
	switch {
	case req.Limit.IsZero():
		err = fmt.Errorf("%w: it has no limit", engine.ErrRejected)
	case err == nil:
		err = s.remove(ctx, key, req)
	}
	if err != nil && (req.ETag != "" || !errors.Is(err, guard.ErrNotFound)) {
		return engine.PutResult{}, s.failWrite(ctx, "delete", key, err)
	}
	return engine.PutResult{Date: s.l.date()}, nil
}

// Remove deletes an object, bypassing s3fence, so the object's fence record is lost with it. Use it
// only for objects that were never guarded, such as those of the store test. It returns
// [guard.ErrNotFound] if the object does not exist.
func (l *Local) Remove(ctx context.Context, bucket, key string) error {
	s := &store{l: l, bucket: bucket}
	return s.fail(ctx, "remove", key, s.remove(ctx, key, engine.DeleteRequest{}))
}

func (s *store) remove(ctx context.Context, key string, req engine.DeleteRequest) error {
	if err := s.enter(ctx, key); err != nil {
		return err
	}
	defer s.l.calls.Done()
	var blob string
	err := s.l.write(ctx, func(ctx context.Context, tx *sql.Conn) error {
		if err := req.Limit.Check(s.l.now()); err != nil {
			return err
		}
		w, err := s.lookup(ctx, tx, key)
		if err != nil {
			return err
		}
		if req.ETag != "" && req.ETag != w.etag {
			return fmt.Errorf("%w: the object's ETag is %q, not %q", guard.ErrPreconditionFailed, w.etag, req.ETag)
		}
		blob = w.blob
		if _, err := tx.ExecContext(ctx, "INSERT INTO garbage VALUES (?)", blob); err != nil {
			return fmt.Errorf("record the name of its file: %w", err)
		}
		if err := s.overtake(ctx, tx, key); err != nil {
			return err
		}
		_, err = tx.ExecContext(ctx, "DELETE FROM objects WHERE bucket = ? AND key = ?", s.bucket, []byte(key))
		return err
	})
	if err != nil {
		return err
	}
	s.l.discard(ctx, blob)
	return nil
}
