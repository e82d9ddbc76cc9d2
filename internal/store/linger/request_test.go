package linger

import (
	"context"
	"errors"
	"io"
	"net/http/httptrace"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
)

// A source is a body of zeros with a hash. It calls read whenever it is read, and returns its error.
type source struct{ read func() error }

func (s source) ReadAt(p []byte, _ int64) (int, error) {
	clear(p)
	return len(p), s.read()
}

func (source) SHA256() []byte { return []byte("hash") }

func TestSDKGetsTheCallersValuesAndBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type key struct{}
		ctx := context.WithValue(t.Context(), key{}, "value")
		errDisk := errors.New("bad disk")
		w := Write{Body: engine.ReaderAt(source{func() error { return errDisk }}, 4)}
		_, _ = new(Set).Send(ctx, w, func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
			if got := ctx.Value(key{}); got != "value" {
				t.Errorf("the context has a value of type %T", got)
			}
			if got := string(body.SHA256()); got != "hash" {
				t.Errorf("the body has the hash %q", got)
			}
			if data, err := io.ReadAll(body.Reader()); len(data) != 4 || !errors.Is(err, errDisk) {
				t.Errorf("read %d bytes: %v", len(data), err)
			}
			return engine.PutResult{}, nil
		})
	})
}

func TestWatchLeavesOtherContextsAlone(t *testing.T) {
	if ctx := t.Context(); Watch(ctx) != ctx {
		t.Error("the context has changed")
	}
}

func TestLargeReadHoldsTheLastByteBack(t *testing.T) {
	const size, small = 64 << 10, 32 << 10
	for name, c := range map[string]struct {
		connected      bool
		off, ask, want int
	}{
		"all at once":        {true, 0, size, size - 1},
		"a large rest":       {true, size - small - 1, small + 1, small},
		"a small rest":       {true, size - small, small, small},
		"not up to the end":  {true, 0, size - 1, size - 1},
		"all for a checksum": {false, 0, size, size},
	} {
		r := newRequest(t.Context(), Write{Body: engine.Bytes(make([]byte, size))})
		if c.connected {
			connect(r)
		}
		if n, err := r.ReadAt(make([]byte, c.ask), int64(c.off)); n != c.want || err != nil {
			t.Errorf("%s: read %d bytes, want %d: %v", name, n, c.want, err)
		}
	}
}

// The transport may get there before Send has noticed the end of the context.
func TestNothingBecomesSentAfterItsContextHasEnded(t *testing.T) {
	t.Run("by a connection", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		r := newRequest(ctx, Write{})
		trace := httptrace.ContextClientTrace(Watch(r))
		trace.GetConn("store")
		cancel()
		trace.GotConn(httptrace.GotConnInfo{})
		if err := r.Err(); !errors.Is(err, context.Canceled) {
			t.Errorf("the request has the error %v", err)
		}
	})
	t.Run("by its last bytes", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r := newRequest(ctx, Write{Body: engine.ReaderAt(source{func() error {
			cancel()
			return nil
		}}, 4)})
		connect(r)
		if n, err := r.ReadAt(make([]byte, 4), 0); n != 0 || !errors.Is(err, context.Canceled) {
			t.Errorf("the transport has got %d bytes: %v", n, err)
		}
	})
}

func TestAnswerCountsIfItComesAsTheContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r := newRequest(ctx, Write{})
	connect(r)
	cancel()
	r.finish()
	if r.leave() {
		t.Error("the caller has left without the answer")
	}
}

// The timer would keep the request and its caller's context in memory for a minute.
func TestAnswerStopsTheTimerOfALeftWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		r := newRequest(ctx, Write{})
		connect(r)
		cancel()
		if !r.leave() {
			t.Fatal("the request was not left behind")
		}
		r.finish()
		if r.expiry.Stop() {
			t.Error("the timer was still running")
		}
	})
}
