package guard

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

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
	w := sharedOn(s, nil).write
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
