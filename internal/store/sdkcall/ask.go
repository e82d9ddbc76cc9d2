package sdkcall

import (
	"context"
	"time"
)

const (
	maxWait     = time.Second // of a write for a question
	maxQuestion = time.Minute
)

// ask runs a question that calls the client during a write. If the client limits its concurrent calls, the question
// may be waiting for that write. So ask returns after maxWait, and the question continues in the background.
func ask(ctx context.Context, question func(context.Context)) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxQuestion)
		defer cancel()
		question(ctx)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(maxWait):
	}
}
