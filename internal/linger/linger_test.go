package linger

import (
	"context"
	"errors"
	"io"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// connect does what a transport does when it gets a connection for a request.
func connect(ctx context.Context) {
	trace := httptrace.ContextClientTrace(Watch(ctx))
	trace.GetConn("store")
	trace.GotConn(httptrace.GotConnInfo{})
}

// unanswered is a request that is sent, and gets no answer.
func unanswered(ctx context.Context, body guard.Body) (guard.PutResult, error) {
	connect(ctx)
	_, _ = io.Copy(io.Discard, body.Reader())
	<-ctx.Done()
	return guard.PutResult{}, ctx.Err()
}

// A sendFunc stands for an SDK.
type sendFunc = func(context.Context, guard.Body) (guard.PutResult, error)

// answeredAfter is a request that is sent, and gets the answer err after d.
func answeredAfter(d time.Duration, err error) sendFunc {
	return func(ctx context.Context, body guard.Body) (guard.PutResult, error) {
		connect(ctx)
		_, _ = io.Copy(io.Discard, body.Reader())
		time.Sleep(d)
		return guard.PutResult{}, err
	}
}

var (
	errRefused = errors.New("refused")
	errCut     = errors.New("the SDK's account of the cut")
)

// unconnected is a request that gets no connection, and returns a second after it is cut.
func unconnected(ctx context.Context, _ guard.Body) (guard.PutResult, error) {
	<-ctx.Done()
	time.Sleep(time.Second)
	return guard.PutResult{}, errCut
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
