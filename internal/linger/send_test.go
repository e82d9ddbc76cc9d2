package linger

import (
	"context"
	"errors"
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/s3fence/s3fence/guard"
)

func TestSendReturnsTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		var given context.Context
		res, err := s.Send(t.Context(), Write{}, func(ctx context.Context, _ guard.Body) (guard.PutResult, error) {
			given = ctx
			return guard.PutResult{ETag: "new"}, errRefused
		})
		if res.ETag != "new" || !errors.Is(err, errRefused) {
			t.Errorf("got %+v, %v", res, err)
		}
		if given.Err() == nil {
			t.Error("the request's context has not ended, so those derived from it stay in memory")
		}
		synctest.Wait()
		if len(s.all()) > 0 || len(process.all()) > 0 {
			t.Errorf("the store still holds %d requests, and the process %d", len(s.all()), len(process.all()))
		}
	})
}

// Only the SDK can tell that nothing was sent, so the caller gets its error.
func TestUnsentWriteIsCutAndAwaited(t *testing.T) {
	for name, progress := range map[string]func(context.Context, guard.Body){
		"no connection":            func(context.Context, guard.Body) {},
		"read only for a checksum": func(_ context.Context, body guard.Body) { _, _ = io.ReadAll(body.Reader()) },
		"none of the body is read": func(ctx context.Context, _ guard.Body) { connect(ctx) },
		"only the last byte is due": func(ctx context.Context, body guard.Body) {
			connect(ctx)
			_, _ = io.CopyN(io.Discard, body.Reader(), body.Size()-1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				send := func(ctx context.Context, body guard.Body) (guard.PutResult, error) {
					progress(ctx, body)
					return unconnected(ctx, body)
				}
				takes(t, time.Second, "Send", func() {
					if err := abandon(t, new(Set), Write{Body: guard.Bytes([]byte("body"))}, send); !errors.Is(err, errCut) {
						t.Errorf("got %v", err)
					}
				})
			})
		})
	}
}

func TestSentWriteOutlivesItsCaller(t *testing.T) {
	const left = "put k: context deadline exceeded"
	for name, c := range map[string]struct {
		limited            bool
		deadline, cutAfter time.Duration
		err                string
	}{
		"by a minute":                          {false, 10 * time.Second, 70 * time.Second, left},
		"by a minute, however old":             {false, time.Hour, time.Hour + time.Minute, left},
		"until a minute after a limited start": {true, 10 * time.Second, time.Minute, left},
		"not at the end of its limit":          {true, time.Minute, time.Minute, "context deadline exceeded"},
		"not beyond its limit":                 {true, time.Hour, time.Hour, "context deadline exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var s Set
				ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
				defer cancel()
				begun := time.Now()
				cut := make(chan time.Duration, 1)
				w := Write{Name: "put k", Body: guard.Bytes([]byte("body")), Limited: c.limited}
				_, err := s.Send(ctx, w, func(ctx context.Context, body guard.Body) (guard.PutResult, error) {
					defer func() { cut <- time.Since(begun) }()
					return unanswered(ctx, body)
				})
				if !errors.Is(err, context.DeadlineExceeded) || err.Error() != c.err || time.Since(begun) != c.deadline {
					t.Errorf("Send has returned after %s: %v", time.Since(begun), err)
				}
				if after := <-cut; after != c.cutAfter {
					t.Errorf("the request was cut after %s, want %s", after, c.cutAfter)
				}
			})
		})
	}
}

func TestLeftWriteFreesItsBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		data := make([]byte, 1024)
		held := weak.Make(&data[0])
		_ = abandon(t, &s, Write{Body: guard.Bytes(data)}, unanswered)
		synctest.Wait()
		runtime.GC()
		if len(s.all()) != 1 || held.Value() != nil {
			t.Errorf("%d requests go on, and the body is at %p", len(s.all()), held.Value())
		}
	})
}

// A transport repeats a request if its connection turns out to be dead, and an SDK may send another.
func TestLeftWriteIsNotSentAgain(t *testing.T) {
	for name, again := range map[string]func(context.Context, guard.Body){
		"another connection": func(ctx context.Context, _ guard.Body) { connect(ctx) },
		"its body": func(_ context.Context, body guard.Body) {
			if n, _ := body.Reader().Read(make([]byte, 1)); n > 0 {
				panic("the caller's body was read after Send had returned")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var s Set
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				errs := make(chan error, 2)
				_, _ = s.Send(ctx, Write{Body: guard.Bytes([]byte("body"))}, func(ctx context.Context, body guard.Body) (guard.PutResult, error) {
					connect(ctx)
					_, _ = io.Copy(io.Discard, body.Reader())
					time.Sleep(2 * time.Second)
					errs <- ctx.Err()
					again(ctx, body)
					errs <- ctx.Err()
					return guard.PutResult{}, ctx.Err()
				})
				if before, after := <-errs, <-errs; before != nil || !errors.Is(after, context.DeadlineExceeded) {
					t.Errorf("its context had the error %v, and then %v", before, after)
				}
			})
		})
	}
}
