package linger

import (
	"context"
	"errors"
	"io"
	"net/http/httptrace"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/s3fence/s3fence/internal/engine"
)

// connect does what a transport does when it gets a connection for a request.
func connect(ctx context.Context) {
	trace := httptrace.ContextClientTrace(Watch(ctx))
	trace.GetConn("store")
	trace.GotConn(httptrace.GotConnInfo{})
}

// unanswered is a request that is sent, and gets no answer.
func unanswered(ctx context.Context, body engine.Body) (engine.PutResult, error) {
	connect(ctx)
	_, _ = io.Copy(io.Discard, body.Reader())
	<-ctx.Done()
	return engine.PutResult{}, ctx.Err()
}

// A sendFunc stands for an SDK.
type sendFunc = func(context.Context, engine.Body) (engine.PutResult, error)

// answeredAfter is a request that is sent, and gets the answer err after d.
func answeredAfter(d time.Duration, err error) sendFunc {
	return func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
		connect(ctx)
		_, _ = io.Copy(io.Discard, body.Reader())
		time.Sleep(d)
		return engine.PutResult{}, err
	}
}

var (
	errRefused = errors.New("refused")
	errCut     = errors.New("the SDK's account of the cut")
)

// unconnected is a request that gets no connection, and returns a second after it is cut.
func unconnected(ctx context.Context, _ engine.Body) (engine.PutResult, error) {
	<-ctx.Done()
	time.Sleep(time.Second)
	return engine.PutResult{}, errCut
}

// start calls Send in the background, and returns once the request is blocked. The channel gets Send's error.
func start(ctx context.Context, s *Set, w Write, send sendFunc) <-chan error {
	errs := make(chan error, 1)
	go func() {
		_, err := s.Send(ctx, w, send)
		errs <- err
	}()
	synctest.Wait()
	return errs
}

// abandon calls Send, and ends its context as soon as the request is blocked. It returns Send's error.
func abandon(t *testing.T, s *Set, w Write, send sendFunc) error {
	ctx, cancel := context.WithCancel(t.Context())
	errs := start(ctx, s, w, send)
	cancel()
	return <-errs
}

// takes checks how long f takes on the clock of a bubble.
func takes(t *testing.T, want time.Duration, what string, f func()) {
	t.Helper()
	begun := time.Now()
	f()
	if got := time.Since(begun); got != want {
		t.Errorf("%s has taken %s, want %s", what, got, want)
	}
}

func TestSendReturnsTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		var given context.Context
		res, err := s.Send(t.Context(), Write{}, func(ctx context.Context, _ engine.Body) (engine.PutResult, error) {
			given = ctx
			return engine.PutResult{ETag: "new"}, errRefused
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
	for name, progress := range map[string]func(context.Context, engine.Body){
		"no connection":            func(context.Context, engine.Body) {},
		"read only for a checksum": func(_ context.Context, body engine.Body) { _, _ = io.ReadAll(body.Reader()) },
		"none of the body is read": func(ctx context.Context, _ engine.Body) { connect(ctx) },
		"only the last byte is due": func(ctx context.Context, body engine.Body) {
			connect(ctx)
			_, _ = io.CopyN(io.Discard, body.Reader(), body.Size()-1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				send := func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
					progress(ctx, body)
					return unconnected(ctx, body)
				}
				takes(t, time.Second, "Send", func() {
					if err := abandon(t, new(Set), Write{Body: engine.Bytes([]byte("body"))}, send); !errors.Is(err, errCut) {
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
				w := Write{Name: "put k", Body: engine.Bytes([]byte("body")), Limited: c.limited}
				_, err := s.Send(ctx, w, func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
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
		_ = abandon(t, &s, Write{Body: engine.Bytes(data)}, unanswered)
		synctest.Wait()
		runtime.GC()
		if len(s.all()) != 1 || held.Value() != nil {
			t.Errorf("%d requests go on, and the body is at %p", len(s.all()), held.Value())
		}
	})
}

// A transport repeats a request if its connection turns out to be dead, and an SDK may send another.
func TestLeftWriteIsNotSentAgain(t *testing.T) {
	for name, again := range map[string]func(context.Context, engine.Body){
		"another connection": func(ctx context.Context, _ engine.Body) { connect(ctx) },
		"its body": func(_ context.Context, body engine.Body) {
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
				_, _ = s.Send(ctx, Write{Body: engine.Bytes([]byte("body"))}, func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
					connect(ctx)
					_, _ = io.Copy(io.Discard, body.Reader())
					time.Sleep(2 * time.Second)
					errs <- ctx.Err()
					again(ctx, body)
					errs <- ctx.Err()
					return engine.PutResult{}, ctx.Err()
				})
				if before, after := <-errs, <-errs; before != nil || !errors.Is(after, context.DeadlineExceeded) {
					t.Errorf("its context had the error %v, and then %v", before, after)
				}
			})
		})
	}
}

func TestAbortFollowsOnlyAFailedCompletion(t *testing.T) {
	for answer, want := range map[error]int{nil: 0, errRefused: 1} {
		synctest.Test(t, func(t *testing.T) {
			var s Set
			_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, answer))
			aborts := 0
			putOff := s.PutOffAbort(t.Context(), "ours", func(context.Context) error {
				aborts++
				return nil
			})
			s.Drain(t.Context())
			if !putOff || aborts != want {
				t.Errorf("the answer %v was followed by %d aborts; put off: %t", answer, aborts, putOff)
			}
		})
	}
}

func TestLateAbortGetsTenSecondsOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, errRefused))
		ctx, cancel := context.WithCancel(t.Context())
		s.PutOffAbort(ctx, "ours", func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		cancel()
		drains(t, &s, time.Second+10*time.Second)
	})
}

// A late abort asks again whether it must wait.
func TestAbortIsNotPutOffTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, errRefused))
		aborted := false
		var abort func(context.Context) error
		abort = func(ctx context.Context) error {
			aborted = !s.PutOffAbort(ctx, "ours", abort)
			return nil
		}
		s.PutOffAbort(t.Context(), "ours", abort)
		s.Drain(t.Context())
		if !aborted {
			t.Error("the upload was never aborted")
		}
	})
}

func TestAbortIsPutOffOnlyForALeftCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		putOff := func(upload string) bool {
			return s.PutOffAbort(t.Context(), upload, func(context.Context) error { return nil })
		}
		awaited := start(t.Context(), &s, Write{Upload: "awaited"}, answeredAfter(time.Second, nil))
		ctx, cancel := context.WithCancel(t.Context())
		cut := start(ctx, &s, Write{Upload: "cut"}, unconnected)
		cancel()
		synctest.Wait()
		for _, upload := range []string{"awaited", "cut", "unknown"} {
			if putOff(upload) {
				t.Errorf("the abort of the %s upload was put off", upload)
			}
		}
		<-awaited
		<-cut
	})
}

func TestAbortFollowsTheLastOfSeveralCompletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		for _, d := range []time.Duration{time.Second, 10 * time.Second, 20 * time.Second} {
			_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(d, errRefused))
		}
		aborted := make(chan struct{})
		takes(t, grace, "Abort", func() {
			_ = s.Abort(t.Context(), "abort", "ours", func(context.Context) error {
				close(aborted)
				return nil
			})
		})
		takes(t, 20*time.Second-grace, "the late abort", func() { <-aborted })
	})
}

func TestAbortWaitsOnlyForItsOwnLeftCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "another"}, answeredAfter(time.Second, nil))
		awaited := start(t.Context(), &s, Write{Upload: "ours"}, answeredAfter(2*time.Second, nil))
		if err := s.Abort(t.Context(), "abort", "ours", func(context.Context) error { return errRefused }); err != errRefused {
			t.Errorf("got %v, and not the abort's error", err)
		}
		<-awaited
	})
}

func TestCloseLetsACleanUpWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, unanswered)
		err := s.Abort(t.Context(), "abort", "ours", func(context.Context) error { return nil })
		putOff, ok := errors.AsType[*engine.AbortPutOff](err)
		if !ok {
			t.Fatalf("the abort was not put off: %v", err)
		}
		cleanUp := func(ctx context.Context) {
			_, err = s.Send(ctx, Write{}, func(ctx context.Context, _ engine.Body) (engine.PutResult, error) {
				connect(ctx)
				return engine.PutResult{}, ctx.Err()
			})
		}
		accepted := putOff.Then(cleanUp)
		s.close()
		if !accepted || err != nil {
			t.Errorf("the clean-up has not written: %v", err)
		}
		if putOff.Then(cleanUp) {
			t.Error("a clean-up was accepted after the answer")
		}
	})
}

func TestAbortGoesByTheAnswerThatItHasWaitedFor(t *testing.T) {
	for answer, want := range map[error]error{nil: engine.ErrNoUpload, errRefused: nil} {
		synctest.Test(t, func(t *testing.T) {
			var s Set
			_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, answer))
			aborted := false
			err := s.Abort(t.Context(), "abort", "ours", func(context.Context) error {
				aborted = true
				return nil
			})
			if !errors.Is(err, want) || aborted != (answer != nil) {
				t.Errorf("after the answer %v: %v; aborted: %t", answer, err, aborted)
			}
		})
	}
}

func TestPutOffAbortSaysWhetherItsCallerHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		_ = abandon(t, &s, Write{Upload: "ours"}, unanswered)
		abort := func(context.Context) error { return nil }
		ctx, cancel := context.WithCancel(t.Context())
		waited := s.Abort(ctx, "abort", "ours", abort)
		cancel()
		hasty := s.Abort(ctx, "abort", "ours", abort)
		if !errors.Is(hasty, engine.ErrConflict) || !errors.Is(hasty, context.Canceled) {
			t.Fatalf("with a cancelled context: %v", hasty)
		}
		if hasty.Error() != waited.Error()+" (context canceled)" {
			t.Errorf("the errors are %q and %q", waited, hasty)
		}
	})
}

// drains checks how long a Drain takes.
func drains(t *testing.T, s *Set, want time.Duration) {
	t.Helper()
	takes(t, want, "Drain", func() { s.Drain(t.Context()) })
}

func TestDrainWaitsForTheLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{}, answeredAfter(2*time.Second, nil))
		_ = abandon(t, &s, Write{}, answeredAfter(time.Second, errRefused))
		drains(t, &s, 2*time.Second)
	})
}

func TestDrainWaitsThreeSecondsFromWhenTheCallerLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		_ = abandon(t, &s, Write{}, unanswered)
		time.Sleep(time.Second)
		drains(t, &s, 2*time.Second)
		drains(t, &s, 0)
		synctest.Wait()
		if len(s.all()) != 1 {
			t.Error("Drain has hung up")
		}
	})
}

func TestDrainEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		start(t.Context(), &s, Write{}, unanswered)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		takes(t, time.Second, "Drain", func() { s.Drain(ctx) })
		drains(t, &s, 2*time.Second)
	})
}

func TestDrainSpendsNoGraceOnAnUnsentWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		start(t.Context(), &s, Write{}, func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
			time.Sleep(time.Second)
			return unanswered(ctx, body)
		})
		drains(t, &s, 0)
		time.Sleep(2 * time.Second)
		drains(t, &s, 3*time.Second)
	})
}

func TestDrainDoesNotWaitForAWriteThatHasLostItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{}, func(ctx context.Context, body engine.Body) (engine.PutResult, error) {
			connect(ctx)
			time.Sleep(time.Second)
			httptrace.ContextClientTrace(Watch(ctx)).GetConn("store")
			return unconnected(ctx, body)
		})
		time.Sleep(1500 * time.Millisecond)
		drains(t, &s, 0)
		s.close()
	})
}

func TestDrainWaitsForAnAbortThatWasPutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, errRefused))
		s.PutOffAbort(t.Context(), "ours", func(context.Context) error {
			time.Sleep(5 * time.Second)
			return nil
		})
		drains(t, &s, 6*time.Second)
	})
}

func TestExitWaitsForTheWritesOfAllStores(t *testing.T) {
	t.Cleanup(func() { process = Set{} })
	synctest.Test(t, func(t *testing.T) {
		_ = abandon(t, new(Set), Write{}, answeredAfter(2*time.Second, nil))
		_ = abandon(t, new(Set), Write{}, answeredAfter(time.Second, nil))
		takes(t, 2*time.Second, "Exit", Exit)
	})
}

// A write that became sent while close waits for the others would be hung up on.
func TestCloseCutsUnsentWritesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		start(t.Context(), &s, Write{}, unanswered)
		unsent := start(t.Context(), &s, Write{}, unconnected)
		s.close()
		if len(unsent) == 0 {
			t.Error("the unsent write has gone on while close waited")
		}
		<-unsent
	})
}

func TestCloseDoesNotWaitForAnUnsentWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		unsent := start(t.Context(), &s, Write{}, unconnected)
		takes(t, 0, "close", s.close)
		<-unsent
	})
}

func TestCloseWaitsForAWriteWhoseCallerStillWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		ended := make(chan time.Time, 1)
		go func() {
			_, _ = s.Send(t.Context(), Write{}, unanswered)
			ended <- time.Now()
		}()
		synctest.Wait()
		begun := time.Now()
		s.close()
		if waited, lived := time.Since(begun), (<-ended).Sub(begun); waited != grace || lived != grace {
			t.Errorf("close has waited %s, and the request has gone on for %s", waited, lived)
		}
	})
}

func TestCloseLetsNoFurtherWriteLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		s.close()
		_, err := s.Send(t.Context(), Write{}, func(ctx context.Context, _ engine.Body) (engine.PutResult, error) {
			return engine.PutResult{}, ctx.Err()
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("its context has the error %v", err)
		}
	})
}

func TestCloseAbortsTheUploadOfAnUnansweredCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = s.Send(ctx, Write{Upload: "ours"}, unanswered)
		begun := time.Now()
		var abortedAfter time.Duration
		abort := func(ctx context.Context) error {
			time.Sleep(time.Second)
			abortedAfter = time.Since(begun)
			return ctx.Err()
		}
		if s.PutOffAbort(ctx, "another", abort) || !s.PutOffAbort(ctx, "ours", abort) {
			t.Fatal("the wrong abort was put off")
		}
		s.close()
		if abortedAfter != grace+time.Second {
			t.Errorf("the abort has ended after %s", abortedAfter)
		}
	})
}
