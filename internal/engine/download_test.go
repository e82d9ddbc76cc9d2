package engine_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

func target(t *testing.T) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func content(t *testing.T, f *os.File) []byte {
	t.Helper()
	b, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestDownload(t *testing.T) {
	for _, size := range []int{0, 1, 1999, 2000, 2001, 10000} {
		m := mems3.New()
		b := noise.Bytes(1, size)
		mustPut(t, newGuard(m), 5, "k", string(b), nil)
		f := target(t)
		var seen atomic.Int64
		o := &engine.DownloadOptions{PartSize: 1000, Concurrency: 3, Progress: func(n int64) { seen.Add(n) }}
		info, err := newGuard(m).Download(t.Context(), "k", f, o)
		if err != nil || info.Record.Number != 5 || info.Size != int64(size) || !bytes.Equal(content(t, f), b) || seen.Load() != int64(size) {
			t.Errorf("%d: %+v, %v, %d bytes", size, info, err, len(content(t, f)))
		}
		if want := 1; size < 2000 && info.Requests != want {
			t.Errorf("%d: %d requests", size, info.Requests)
		}
		if size == 10000 && info.Requests != 10 {
			t.Errorf("%d: %d requests, want 10 parts", size, info.Requests)
		}
	}
}

func TestDownloadReplacedMeanwhile(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", strings.Repeat("5", 10000), nil)
	var n atomic.Int64
	m.Before = func(op, _ string) error {
		if op == "get" && n.Add(1) == 4 {
			mustPut(t, newGuard(m), 6, "k", strings.Repeat("6", 9000), kms)
		}
		return nil
	}
	f := target(t)
	info, err := newGuard(m).Download(t.Context(), "k", f, &engine.DownloadOptions{PartSize: 1000, Concurrency: 1})
	// The caller truncates anything written beyond the end: the size is in info.
	if err != nil || info.Record.Number != 6 || info.Size != 9000 || string(content(t, f)[:9000]) != strings.Repeat("6", 9000) {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestDownloadErrors(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", string(noise.Bytes(2, 10000)), nil)
	parts := &engine.DownloadOptions{PartSize: 1000}
	for n := 1; n <= 5; n++ {
		m.Before = once("get", n, errLost)
		f := target(t)
		if _, err := newGuard(m).Download(t.Context(), "k", f, parts); err != nil || !bytes.Equal(content(t, f), noise.Bytes(2, 10000)) {
			t.Errorf("request %d fails once: %v", n, err)
		}
	}
	m.Before = func(op, key string) error {
		if op == "get" {
			m.Before = always("get", errLost)
		}
		return nil
	}
	if _, err := newGuard(m).Download(t.Context(), "k", target(t), parts); !errors.Is(err, errLost) {
		t.Errorf("no part for ever: %v", err)
	}
	m.Before = nil
	if _, err := newGuard(m).Download(t.Context(), "none", target(t), parts); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("not found: %v", err)
	}
	full := errors.New("disk full")
	for _, size := range []int64{0, 1000} {
		if _, err := newGuard(m).Download(t.Context(), "k", fullDisk{full}, &engine.DownloadOptions{PartSize: size}); !errors.Is(err, full) || strings.Contains(err.Error(), "gave up") {
			t.Errorf("disk full: %v", err)
		}
	}
	if _, err := newGuard(m).Download(t.Context(), "k", target(t), &engine.DownloadOptions{PartSize: 1000, Floor: token(t, 6).Floor()}); engine.ReasonOf(err) != engine.ErrStale {
		t.Errorf("below the floor: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	m.Before = func(op, _ string) error { cancel(); return ctx.Err() }
	if _, err := newGuard(m).Download(ctx, "k", target(t), parts); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
}

// Bytes that were damaged at rest are not accepted as the object.
func TestDownloadDamaged(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", string(noise.Bytes(3, 10000)), nil)
	_, err := newGuard(flipping{m}).Download(t.Context(), "k", target(t), &engine.DownloadOptions{PartSize: 1000})
	if err == nil || !strings.Contains(err.Error(), "are not what was stored") {
		t.Errorf("%v", err)
	}
}

type fullDisk struct{ err error }

func (f fullDisk) WriteAt([]byte, int64) (int, error) { return 0, f.err }
func (f fullDisk) ReadAt([]byte, int64) (int, error)  { return 0, io.EOF }

// flipping is a store that changes a bit in the part at offset 5000.
type flipping struct{ engine.Store }

func (f flipping) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := f.Store.Get(ctx, key, o)
	if err != nil || o.Offset != 5000 {
		return obj, body, err
	}
	defer body.Close()
	b, err := io.ReadAll(body)
	b[0] ^= 1
	return obj, io.NopCloser(bytes.NewReader(b)), err
}

// A CRC is verified as the parts arrive, without reading the file again.
func TestDownloadReadsNothingBack(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", string(noise.Bytes(3, 10000)), nil)
	if _, err := newGuard(m).Download(t.Context(), "k", writeOnly{target(t)}, &engine.DownloadOptions{PartSize: 1000}); err != nil {
		t.Error(err)
	}
}

type writeOnly struct{ *os.File }

func (writeOnly) ReadAt([]byte, int64) (int, error) { return 0, os.ErrPermission }

// Any part size works.
func TestDownloadInOnePart(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "bytes", nil)
	f := target(t)
	info, err := newGuard(m).Download(t.Context(), "k", f, &engine.DownloadOptions{PartSize: math.MaxInt64})
	if err != nil || info.Requests != 1 || string(content(t, f)) != "bytes" {
		t.Errorf("%+v, %v, %q", info, err, content(t, f))
	}
}

// rangeFirst checks a range before the ETag, as MinIO does for an empty object.
type rangeFirst struct{ *mems3.Store }

func (s rangeFirst) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if !o.Whole() && s.Newest(key).Size == 0 {
		return engine.Object{}, nil, engine.ErrRejected
	}
	return s.Store.Get(ctx, key, o)
}

func TestDownloadOfAnObjectThatIsEmptied(t *testing.T) {
	for _, cancelled := range []bool{false, true} {
		g := newGuard(rangeFirst{mems3.New()})
		mustPut(t, g, 1, "k", "0123456789", nil)
		f, err := os.Create(filepath.Join(t.TempDir(), "k"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, err = g.Download(ctx, "k", f, &engine.DownloadOptions{PartSize: 2, Concurrency: 1, Progress: func(int64) {
			mustPut(t, g, 2, "k", "", &engine.PutOptions{SSE: "aws:kms"})
			if cancelled {
				cancel()
			}
		}})
		if errors.Is(err, context.Canceled) {
			_, err = g.Download(t.Context(), "k", f, nil)
		}
		if got, _ := os.ReadFile(f.Name()); err != nil || len(got) > 0 {
			t.Errorf("cancelled %v: the file has %q: %v", cancelled, got, err)
		}
	}
}
