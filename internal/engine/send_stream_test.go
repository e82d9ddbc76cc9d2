package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/borrow"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

func TestShortStreamAllocatesNoWholePart(t *testing.T) {
	for _, size := range []int{2, 20 * mib} {
		b, s := noise.Bytes(1, size), mems3.New()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := newGuard(s).PutStream(t.Context(), token(t, 5), "k", bytes.NewReader(b), &engine.PutOptions{PartSize: engine.MaxSinglePart})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > 1<<30 || s.Body("k") != string(b) {
			t.Errorf("%d bytes: allocated %d, %v", size, used, err)
		}
	}
}

func TestShortStreamAfterAnObservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // a slow stream takes a second HEAD
		m := mems3.New()
		mustPut(t, newGuard(m), 1, "k", "one", kms)
		res, err := newGuard(m).PutStream(t.Context(), token(t, 2), "k", strings.NewReader("two"), kms)
		if err != nil || res.Requests != 2 {
			t.Errorf("%d requests, want one HEAD and one PUT: %v", res.Requests, err)
		}
	})
}

func TestPutStreamWaitsBrieflyForItsRead(t *testing.T) {
	const timeout = time.Second
	for name, c := range map[string]struct {
		wrapped        bool
		idle, wantWait time.Duration
		wantForbidden  bool
	}{
		"a slow reader":    {wrapped: true, idle: timeout + 300*time.Millisecond, wantWait: 300 * time.Millisecond},
		"a blocked reader": {wrapped: true, idle: time.Hour, wantWait: 500 * time.Millisecond, wantForbidden: true},
		"a pipe":           {idle: time.Hour, wantForbidden: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			pipe, w := io.Pipe()
			defer w.Close()
			time.AfterFunc(c.idle, func() { w.Write([]byte("x")) })
			var r io.Reader = pipe
			if c.wrapped {
				r = io.MultiReader(pipe)
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			_, err := newGuard(mems3.New()).PutStream(ctx, token(t, 1), "k", r, nil)
			waited := time.Since(start) - timeout
			if !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "must not be reused") != c.wantForbidden || waited != c.wantWait {
				t.Errorf("%s: waited %v: %v", name, waited, err)
			}
		})
	}
}

// Whichever package has borrowed the stream, a refusal keeps its type, and any other error is wrapped.
func TestNoteAboutAReadInProgress(t *testing.T) {
	type embedding struct{ *engine.Refusal }
	refusal := &engine.Refusal{Reason: engine.ErrStoreUnsafe, URL: "s3://mem/k", Detail: "why"}
	for name, c := range map[string]struct {
		err         error
		wantRefusal bool
	}{
		"a refusal":           {refusal, true},
		"a wrapped refusal":   {fmt.Errorf("put: %w", refusal), false},
		"an embedded refusal": {embedding{refusal}, false},
		"the reason alone":    {engine.ErrStoreUnsafe, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			pipe, w := io.Pipe()
			defer w.Close()
			borrowed := borrow.New(pipe, nil)
			go borrowed.Read(make([]byte, 1))
			synctest.Wait()
			err := borrowed.Return(t.Context(), c.err)
			_, isRefusal := err.(*engine.Refusal) //nolint:errorlint // as programs do
			want := c.err.Error() + "; " + borrow.ErrStillReading.Error()
			if isRefusal != c.wantRefusal || err.Error() != want || !errors.Is(err, engine.ErrStoreUnsafe) || !errors.Is(err, borrow.ErrStillReading) {
				t.Errorf("%s: %T: %v", name, err, err)
			}
		})
	}
}
