package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
)

// counts checks whether a write that has failed with err counts as refused.
func (g *handlerFixture) counts(what string, err error, want bool) {
	g.t.Helper()
	if err == nil || g.responseFor(g.request(), err).guarded != want {
		g.t.Errorf("%s: counted is not %v: %v", what, want, err)
	}
}

func TestWhichFailuresCountAsRefused(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for cause, want := range map[error]bool{
			calls.ErrContended: true, engine.ErrConflict: true, engine.ErrExpired: true, engine.ErrNotYetValid: true, engine.ErrPreconditionFailed: true,
			fmt.Errorf("%w: %w", engine.ErrNotSent, &net.OpError{Op: "dial", Err: syscall.EMFILE}): true,
			fmt.Errorf("%w: %w", engine.ErrOutcomeUnknown, notKept(syscall.ENOSPC)):                true,

			engine.ErrNotSent: false, engine.ErrDenied: false, engine.ErrThrottled: false, engine.ErrOutcomeUnknown: false, context.Canceled: false,
		} {
			_, err := g.write(g.request(), ending("own/k", "", cause))
			g.counts(cause.Error(), err, want)
		}
		conditional := ending("own/old", "", engine.ErrOtherETag)
		conditional.match = `"other"`
		_, err := g.write(g.request(), conditional)
		g.counts("the program's own condition", err, false)

		_, err = keep(nil, sourceReader{iotest.ErrReader(io.ErrUnexpectedEOF)}, 1)
		g.counts("the source of a copy breaks off", err, true)
		_, err = keep(nil, iotest.ErrReader(io.ErrUnexpectedEOF), 1)
		g.counts("the program's body breaks off", err, false)
	})
}

func TestBodyWithoutRoomCountsAsRefused(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		unwritable, err := os.Open(os.DevNull)
		g.is(err, nil)
		defer unwritable.Close()
		_, err = keep(unwritable, strings.NewReader("body"), 4)
		g.counts("the file can't be written", err, true)

		g.is(g.memory.Acquire(g.t.Context(), g.o.Memory), nil)
		missing := filepath.Join(g.t.TempDir(), "missing")
		t.Setenv("TMPDIR", missing)
		t.Setenv("TMP", missing)
		ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
		defer cancel()
		_, _, err = g.room(ctx, wholeBody)
		g.counts("the program gives up while it waits for memory", err, true)
	})
}

// A run keeps its sequence in a file under TMPDIR.
func TestWriteWithoutASequenceCountsAsRefused(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		own, _ := g.covering("data", "own/k")
		full := func(context.Context) (int64, error) { return 0, syscall.ENOSPC }
		session, err := g.o.Buckets["data"].Guard.ResumeSession(g.t.Context(), own.Session.Token(), &engine.SessionOptions{Next: full})
		g.is(err, nil)
		g.o.Scopes = []Scope{{"data", "own/", session}}
		_, err = g.write(g.request(), ending("own/k", engine.Created, nil))
		g.counts("no sequence", err, true)
	})
}

func TestPanicAndUnopenedBucketCountAsRefused(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.o.OtherBucket = func(_ context.Context, name string) (Bucket, error) {
			if name == "panics" {
				panic("a bug")
			}
			return Bucket{}, errors.New("no client")
		}
		g.expect("500 InternalError", "PUT /data/own/a", "", "X-Amz-Copy-Source", "panics/k")
		g.expect("500 InternalError", "PUT /data/own/b", "", "X-Amz-Copy-Source", "other/k")
		if writes, _ := g.Refused(); len(writes) != 2 {
			g.t.Errorf("refused: %v", writes)
		}
		w := &writer{ResponseWriter: httptest.NewRecorder()}
		req := g.request()
		req.Method = http.MethodPost
		g.counts("a panic in a slow request", w.slowly(g.Gateway, req, func() (any, error) { panic("a bug") }), true)
	})
}
