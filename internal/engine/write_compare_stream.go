package engine

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"sync"
)

// A summedStream computes the checksum of a stream as it is read. A write may find its own record only after
// it has consumed the stream, which can't be read again for the comparison.
type summedStream struct {
	mu   sync.Mutex // an abandoned Read may still be in progress
	r    io.Reader
	sum  hash.Hash
	size int64
}

func newSummedStream(r io.Reader) *summedStream {
	return &summedStream{r: r, sum: Checksum{Algorithm: uploadChecksum}.NewHash()}
}

// Read implements io.Reader.
func (s *summedStream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.r.Read(p)
	s.sum.Write(p[:n])
	s.size += int64(n)
	return n, err
}

// finish reads the rest of the stream, and returns the checksum of all of it.
func (s *summedStream) finish(ctx context.Context) (Checksum, error) {
	rest := stream{r: s}
	for b := make([]byte, firstBuffer); ; {
		switch _, err := rest.fill(ctx, b); {
		case err == io.EOF:
			return Checksum{uploadChecksum, base64.StdEncoding.EncodeToString(s.sum.Sum(nil))}, nil
		case err != nil:
			return Checksum{}, err
		}
	}
}

// confirmRepeat refuses w, whose record the object has, if the stream differs from the object's content.
func (s *summedStream) confirmRepeat(ctx context.Context, w *write) error {
	ours, err := s.finish(ctx)
	if err != nil {
		return err
	}
	w.res.Bytes = s.size
	differs, err := w.hasOtherContent(ctx, s.size, ours)
	switch {
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrPreconditionFailed): // a later write has won over either content
		return nil
	case err != nil:
		return fmt.Errorf("compare the bytes: %w", err)
	case differs:
		return w.refusal(ErrReplayed, new(w.res.Record), nil)
	}
	return nil
}

// hasOtherContent reports whether the object still has w's record, but not this size and checksum.
func (w *write) hasOtherContent(ctx context.Context, size int64, want Checksum) (bool, error) {
	obj, err := w.head(ctx, w.key, HeadOptions{Checksum: true})
	if errors.Is(err, ErrDenied) { // under KMS, the checksum requires an extra permission
		obj, err = w.head(ctx, w.key, HeadOptions{})
	}
	switch {
	case err != nil || obj.Metadata[RecordKey] != w.res.Record.String():
		return false, err
	case obj.Size >= 0 && obj.Size != size:
		return true, nil
	case obj.Checksum.Algorithm == want.Algorithm:
		return obj.Checksum != want, nil
	}
	w.requests++
	origin := copyOrigin{CopyFrom: CopyFrom{Key: w.key}, object: obj}
	r, err := origin.open(ctx, w.g)
	if err != nil {
		return false, err
	}
	defer r.Close()
	got, err := newSummedStream(r).finish(ctx)
	return got != want, err
}
