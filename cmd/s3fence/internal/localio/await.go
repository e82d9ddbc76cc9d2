package localio

import (
	"context"
	"fmt"
)

// Await returns the result of read, or an error as soon as ctx ends. It is for calls that nothing can interrupt, such
// as opening a named pipe that has no writer. The call then continues until the process exits.
func Await[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, fmt.Errorf("interrupted, nothing was written: %w", ctx.Err())
	}
}
