package engine_test

import (
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A cancelled write waits for its response until just after the end of its invocation, and no longer.
func TestCancelledWorkerEndsWithItsInvocation(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		ctx := engine.WithInvocationEnd(e.cancelledAfter(time.Second), time.Now().Add(8*time.Second))
		e.next("send", arrivingAfter(time.Hour))
		const end = 8250 * time.Millisecond
		e.takes(end, end, func() { e.is(errorOf(e.writeWith(ctx, e.g, 1, "A", engine.PutOptions{})), engine.ErrOutcomeUnknown) })
	})
}
