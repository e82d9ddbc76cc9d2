package engine_test

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

// cutsResponses is a store whose responses break off after 50 bytes.
type cutsResponses struct{ engine.Store }

func (s cutsResponses) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	if err != nil {
		return obj, nil, err
	}
	defer body.Close()
	b, err := io.ReadAll(body)
	if len(b) <= 50 {
		return obj, io.NopCloser(bytes.NewReader(b)), err
	}
	return obj, io.NopCloser(io.MultiReader(bytes.NewReader(b[:50]), iotest.ErrReader(io.ErrUnexpectedEOF))), err
}

// Each part takes more responses than a request has attempts.
func TestDownloadKeepsItsProgress(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1500, 3730} { // whole, and in parts
		m := mems3.New()
		want := noise.Bytes(1, size)
		mustPut(t, newGuard(m), 5, "k", string(want), nil)
		f := target(t)
		var seen atomic.Int64
		o := &engine.DownloadOptions{PartSize: 1000, Progress: func(n int64) { seen.Add(n) }}
		_, err := newGuard(cutsResponses{m}).Download(t.Context(), "k", f, o)
		if err != nil || !bytes.Equal(content(t, f), want) || seen.Load() != int64(size) {
			t.Errorf("%d bytes: %v, after %d bytes of progress", size, err, seen.Load())
		}
	}
}
