package engine_test

import (
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Only a key without an item may be assumed to be absent, and a dry run has no request that would correct that.
func TestWhenAWorkerSkipsItsHead(t *testing.T) {
	for _, tt := range []struct {
		options engine.PutOptions
		sent    string
	}{
		{engine.PutOptions{UniqueKey: true, ExpectAbsent: true}, "send"},
		{engine.PutOptions{UniqueKey: true}, "head send"},
		{engine.PutOptions{ExpectAbsent: true}, oneAttempt},
		{engine.PutOptions{UniqueKey: true, ExpectAbsent: true, DryRun: true}, "head"},
	} {
		withWorkers(t, func(e *workersFixture) {
			e.is(errorOf(e.writeWith(e.Context(), e.g, 1, "A", tt.options)), nil)
			e.sent(tt.sent)
			e.deeplyEqual(e.warnings.String(), "")
		})
	}
}

// Without a HEAD, the time limit counts from a new read of the fence.
func TestLimitOfAWriteWithoutAHead(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.openScope()
		e.next("send", losingResponse)
		g := e.worker(engine.Options{MaxAttempts: 1})
		e.is(errorOf(g.SharedScope(e.Context(), workersScope)), nil)
		time.Sleep(7 * time.Second)
		_, err := e.writeWith(e.Context(), g, 1, "A", engine.PutOptions{UniqueKey: true, ExpectAbsent: true})
		e.deeplyEqual(wantRefusal(e.T, err, engine.ErrOutcomeUnknown).SettledFrom, fakeDate(10+165))
		limit := e.store.LastCondition().Limit()
		e.deeplyEqual(limit.From.Add(limit.For), fakeDate(10+30))
	})
}
