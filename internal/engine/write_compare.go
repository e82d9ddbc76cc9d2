package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
)

// differs reports whether obj, which carries our exact record, holds other bytes. replaced reports
// whether the object was replaced since it was observed, in which case its bytes say nothing about
// the earlier write. Bytes that can't be compared are an error.
func (w *write) differs(ctx context.Context, obj Object) (differs, replaced bool, err error) {
	if obj.Size >= 0 && obj.Size != w.body.Size() { // a store may not report the size
		return true, false, nil
	}
	now, err := w.head(ctx, w.key, HeadOptions{Checksum: true})
	if isFinalAnswer(err) { // under KMS, the checksum requires an extra permission
		now = obj
		err = nil
	}
	var same bool
	if err == nil {
		same, err = w.holdsBody(ctx, obj, now)
	}
	switch {
	case err == nil:
		return !same, false, nil
	case classify(err) == moved:
		return false, true, nil
	case errors.Is(err, ErrDenied) && w.unanswered == nil:
		held := w.res.Record
		r := w.refusal(ErrReplayed, &held, err)
		r.Detail = "it has this write id, but its bytes can't be read to compare them"
		r.Cures = nil
		return false, false, r
	}
	return false, false, fmt.Errorf("compare the bytes: %w", err)
}

// holdsBody compares the body with obj, of which now is a later observation: by its checksum, by
// an ETag that is an MD5, or else by downloading it.
func (w *write) holdsBody(ctx context.Context, obj, now Object) (same bool, err error) {
	unchanged := func(now Object) error {
		if now.ETag != obj.ETag || now.Metadata[RecordKey] != obj.Metadata[RecordKey] {
			return ErrPreconditionFailed
		}
		return nil
	}
	if err := unchanged(now); err != nil {
		return false, err
	}
	same, known, err := now.Checksum.matches(ctx, w.body)
	if err != nil {
		return false, noRetry(err) // the body's error must not be mistaken for a change of the object
	}
	if known {
		return same, nil
	}
	if isMD5(ctx, now.ETag, w.body) {
		return true, nil
	}
	for {
		w.requests++
		got, r, err := w.g.store.Get(ctx, w.key, ReadOptions{ETag: obj.ETag})
		if err == nil {
			if err = unchanged(got); err == nil {
				same, err = sameBytes(ctx, r, w.body)
			}
			_ = r.Close()
		}
		if err == nil || classify(err) == moved {
			return same, err
		}
		if err := w.pause(ctx, err); err != nil {
			return false, err
		}
	}
}

// sameBytes reports whether r delivers exactly body.
func sameBytes(ctx context.Context, r io.Reader, body Body) (bool, error) {
	theirs := sha256.New()
	ours := sha256.New()
	if err := hashBody(ctx, ours, body); err != nil {
		return false, bodyError{err}
	}
	_, err := io.Copy(theirs, r)
	return bytes.Equal(theirs.Sum(nil), ours.Sum(nil)), err
}
