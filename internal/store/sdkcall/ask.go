package sdkcall

import (
	"context"
	"errors"
	"time"
)

// maxAsk limits the wait for a call that sends no request.
const maxAsk = time.Second

var errBusy = errors.New("the client makes no other call during a write")

// ask returns the answer to a question that calls the client during a write. If the client limits its concurrent
// calls, the question may be waiting for that write, so after maxAsk the error is errBusy.
func ask(ctx context.Context, question func(context.Context) (bool, error)) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var answer bool
	done := make(chan error, 1)
	go func() {
		var err error
		answer, err = question(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return answer, err
	case <-time.After(maxAsk):
		return false, errBusy
	}
}

// A stoppedError ends a write before it is sent, because it depends on a question that the client can't answer during it.
type stoppedError struct {
	cause error
	ask   func(context.Context)
}

func (e *stoppedError) Error() string {
	return "the client changes s3fence's metadata, and it is unknown whether its HeadObject needs that change: " + e.cause.Error()
}

// Retry calls send, which makes a protected write with metadata. If the write is stopped before it is sent, Retry
// asks the client what the write needs to know, and calls send again.
func Retry[T any](ctx context.Context, send func() (T, error)) (T, error) {
	v, err := send()
	stopped, ok := errors.AsType[*stoppedError](err)
	if !ok {
		return v, err
	}
	stopped.ask(ctx)
	return send()
}
