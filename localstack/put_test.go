package localstack_test

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// A clock that a test sets.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) pass(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// slowBody is a body that advances the clock when it is read.
type slowBody struct {
	io.ReaderAt
	slow func()
}

func (b slowBody) ReadAt(p []byte, off int64) (int, error) {
	if b.slow != nil {
		b.slow()
	}
	return b.ReaderAt.ReadAt(p, off)
}

// A limit is checked at the commit. If it expires while the body arrives, after the first read
// of the object, the write is still refused.
func TestLimitHoldsAtCommit(t *testing.T) {
	c := &clock{now: time.Date(2026, 12, 9, 10, 0, 0, 999, time.UTC)}
	l := openLocal(t, t.TempDir(), &localstack.Options{MD5ETags: true, Now: c.Now})
	s := front.Unseal(l.Store("bucket"))
	res, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("A"))})
	if want := time.Date(2026, 12, 9, 10, 0, 0, 0, time.UTC); err != nil || !res.Date.Equal(want) {
		t.Fatalf("%+v %v, want the date %v", res, err, want)
	}
	limit := engine.Limit{From: res.Date, For: 30 * time.Second}
	unchanged := func() {
		t.Helper()
		obj, err := s.Head(t.Context(), "k", engine.HeadOptions{})
		if err != nil || obj.ETag != res.ETag || !obj.Date.Equal(c.Now().Truncate(time.Second)) {
			t.Fatalf("%+v %v", obj, err)
		}
	}

	late := slowBody{engine.Bytes([]byte("B")).Reader(), func() { c.pass(31 * time.Second) }}
	_, err = s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfMatch(res.ETag).Within(limit), Body: engine.ReaderAt(late, 1)})
	if !errors.Is(err, engine.ErrExpired) {
		t.Errorf("put: %v, want %v", err, engine.ErrExpired)
	}
	unchanged()

	up, err := s.CreateUpload(t.Context(), "k", engine.UploadRequest{})
	if err != nil {
		t.Fatal(err)
	}
	p, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte("C")))
	if err != nil {
		t.Fatal(err)
	}
	req := engine.CompleteRequest{Condition: engine.IfMatch(res.ETag).Within(limit), Parts: []engine.Part{p}}
	if _, err := s.CompleteUpload(t.Context(), up, req); !errors.Is(err, engine.ErrExpired) {
		t.Errorf("complete: %v, want %v", err, engine.ErrExpired)
	}
	unchanged()
	limit.From = c.Now().Truncate(time.Second).Add(time.Second)
	req.Condition = engine.IfMatch(res.ETag).Within(limit)
	if _, err := s.CompleteUpload(t.Context(), up, req); !errors.Is(err, engine.ErrNotYetValid) {
		t.Errorf("complete: %v, want %v", err, engine.ErrNotYetValid)
	}
	c.pass(time.Second)
	if _, err := s.CompleteUpload(t.Context(), up, req); err != nil {
		t.Errorf("complete within the limit: %v", err)
	}
}
