// Package observed provides an observer for tests.
package observed

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// An Observer records operations as text. It is safe for concurrent use.
type Observer struct {
	mu   sync.Mutex
	told []string
	open int
}

// Begin implements [engine.Observer].
func (o *Observer) Begin(ctx context.Context, op engine.Operation) (context.Context, func(engine.Completion)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open++
	return ctx, func(c engine.Completion) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.open--
		s := fmt.Sprintf("%s %s %s: %s", op.Op, op.Scope, op.URL, c.Outcome)
		if c.Reason != "" {
			s += " " + c.Reason
		}
		s += fmt.Sprintf(", token %d, %d requests", c.Token.Number(), c.Requests)
		if c.Held != nil {
			s += ", held " + c.Held.Fence().String()
		}
		if (c.Err != nil) != (c.Outcome == engine.Refused || c.Outcome == engine.Failed) {
			s += fmt.Sprintf(" BUT %v", c.Err)
		}
		o.told = append(o.told, s)
	}
}

// Want fails the test unless want matches the operations recorded since the last Want, and
// every operation has ended.
func (o *Observer) Want(t *testing.T, want ...string) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Equal(o.told, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(o.told, "\n"), strings.Join(want, "\n"))
	}
	if o.open != 0 {
		t.Errorf("%d operations did not end", o.open)
	}
	o.told = nil
}
