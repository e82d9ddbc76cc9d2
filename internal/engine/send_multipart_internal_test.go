package engine

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func writeWithRandom(random ...uint64) *write {
	var b []byte
	for _, s := range random {
		b = binary.BigEndian.AppendUint64(b, s)
	}
	return &write{call: call{g: New(stub{}, &Options{Rand: bytes.NewReader(b)})}}
}

func TestMultipartSizes(t *testing.T) {
	const mib = 1 << 20
	for _, tt := range []struct{ body, preferred, most, from, above int64 }{
		{6 * mib, MinPart, MaxParts, 5 * mib, 6 * mib},
		{100 * mib, MinPart, MaxParts, 5 * mib, 6 * mib},
		{100 * mib, 8 * mib, MaxParts, 6 * mib, 8 * mib},
		{7 * mib, 8 * mib, MaxParts, 7 * mib * 3 / 4, 7 * mib},
		{2550 * mib, 8 * mib, limitedParts, 10 * mib, 11 * mib},
		{2550*mib + 1, 8 * mib, limitedParts, 10*mib + 1, 11*mib + 1},
		{MaxObject, 8 * mib, limitedParts, MaxSinglePart - mib, MaxSinglePart},
	} {
		ways := uint64(tt.above - tt.from)
		for random, want := range map[uint64]int64{0: tt.from, ways - 1: tt.above - 1, ways: tt.from} {
			if got, err := writeWithRandom(random).randomPartSize(tt.body, tt.preferred, tt.most); got != want || err != nil {
				t.Errorf("%+v, salt %d: %d, %v", tt, random, got, err)
			}
		}
	}
	for body, want := range map[int64][]int64{
		0: {0}, 6*mib - 1: {6*mib - 1}, 6 * mib: {5 * mib, mib}, 10 * mib: {5 * mib, 5 * mib}, 10*mib + 1: {5 * mib, 5 * mib, 1},
	} {
		if got, err := writeWithRandom(0).cuts(body, MinPart); !slices.Equal(got, want) || err != nil {
			t.Errorf("%d: %v, %v", body, got, err)
		}
	}
	if got, err := writeWithRandom(0).cuts(2550*mib, MinPart); len(got) != limitedParts || err != nil {
		t.Errorf("%d parts, %v", len(got), err)
	}
	if _, err := writeWithRandom().cuts(6*mib, MinPart); err == nil {
		t.Error("parts were cut without a salt")
	}
}

func TestMultipartInParallel(t *testing.T) {
	broken := errors.New("broken")
	for _, tt := range []struct {
		failsAt, endsAt int64
		end, want       error
		takes           time.Duration
	}{
		{0, 7, io.EOF, nil, 2 * time.Second},
		{0, 8, io.EOF, nil, 3 * time.Second},
		{0, 2, broken, broken, time.Second},
		{1, 100, io.EOF, broken, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var done atomic.Int64
			n, began := int64(0), time.Now()
			err := inParallel(t.Context(), 3, func(context.Context) (func(context.Context) error, error) {
				if n++; n == tt.endsAt {
					return nil, tt.end
				}
				if n == tt.failsAt {
					return func(context.Context) error { time.Sleep(time.Millisecond); return broken }, nil
				}
				return func(context.Context) error { time.Sleep(time.Second); done.Add(1); return nil }, nil
			})
			if !errors.Is(err, tt.want) || time.Since(began) != tt.takes || err == nil && done.Load() != tt.endsAt-1 {
				t.Errorf("%+v: %d jobs in %s, %v", tt, done.Load(), time.Since(began), err)
			}
		})
	}
}

// A forgetfulUploads is a store that begins uploads, and has lost them by the time that they end.
type forgetfulUploads struct {
	answeringStore
	completed []Part
	aborts    int
}

func (*forgetfulUploads) CreateUpload(_ context.Context, key string, _ UploadRequest) (Upload, error) {
	return Upload{Key: key, ID: "up"}, nil
}

func (s *forgetfulUploads) CompleteUpload(_ context.Context, _ Upload, req CompleteRequest) (PutResult, error) {
	s.completed = req.Parts
	return PutResult{}, ErrNoUpload
}

func (s *forgetfulUploads) AbortUpload(context.Context, Upload) error {
	s.aborts++
	return ErrNoUpload
}

// An upload that is begun again may be cut into fewer parts. It has none of the lost upload's.
func TestMultipartBegunAgainHasOnlyItsOwnParts(t *testing.T) {
	s := &forgetfulUploads{}
	w := begun(s, nil)
	var m multipart
	for _, parts := range [][]Part{{{Number: 1, ETag: "a"}, {Number: 2, ETag: "b"}}, {{Number: 1, ETag: "c"}}} {
		if err := m.begin(t.Context(), w, UploadRequest{}); err != nil {
			t.Fatal(err)
		}
		for _, p := range parts {
			if err := m.part(t.Context(), w, p.Number, "send", func(context.Context, Upload) (Part, error) { return p, nil }); err != nil {
				t.Fatal(err)
			}
		}
		_, err := m.complete(t.Context(), w, verdict{action: create})
		if !errors.Is(err, ErrNoUpload) || !slices.Equal(s.completed, parts) {
			t.Errorf("completed %v, want %v: %v", s.completed, parts, err)
		}
	}
}

// An upload that is gone is not aborted twice, and is not reported as left behind.
func TestMultipartGoneBeforeItsAbort(t *testing.T) {
	s := &forgetfulUploads{}
	var log strings.Builder
	m := &multipart{up: &Upload{}}
	m.close(t.Context(), begun(s, &Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}))
	if s.aborts != 1 || log.Len() > 0 {
		t.Errorf("%d aborts, logged %q", s.aborts, &log)
	}
}

// A completingStore answers completions with its errors in turn.
type completingStore struct{ answeringStore }

func (s *completingStore) CompleteUpload(context.Context, Upload, CompleteRequest) (PutResult, error) {
	return PutResult{}, s.next()
}

// An upload is stuck from the second conflict until it is gone. Lost responses say nothing against it.
func TestMultipartStuck(t *testing.T) {
	s := &completingStore{answeringStore{errs: []error{errDown, errDown, ErrConflict, ErrConflict, ErrNoUpload}}}
	w, m := begun(s, nil), &multipart{up: &Upload{}}
	for i, want := range []bool{false, false, false, true, false} {
		if _, err := m.complete(t.Context(), w, verdict{action: create}); m.stuck() != want {
			t.Errorf("completion %d: %v; want stuck %t", i+1, err, want)
		}
	}
}
