package sdkcall

import (
	"context"
	"time"
)

// maxAsk limits the wait for a call that sends no request.
const maxAsk = time.Second

// ask returns the answer to a question that calls the client during a write. If the client limits its concurrent
// calls, the question may be waiting for that write, so ask gives up after maxAsk.
func ask[T any](ctx context.Context, question func(context.Context) T) (answer T, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan T, 1)
	go func() { done <- question(ctx) }()
	select {
	case answer = <-done:
		return answer, true
	case <-time.After(maxAsk):
		return answer, false
	}
}
