package engine_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// ErrNotFound would tell the caller that the item has its token.
func TestDeleteOfADeletedKeyReportsAFailureToMark(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, noObject, engine.Removed)
		e.next("swap", failing(engine.ErrDenied))
		_, err := e.g.Delete(e.Context(), e.token(2), outputKey, nil)
		e.is(err, engine.ErrDenied)
		e.deeplyEqual(errors.Is(err, engine.ErrNotFound), false)
	})
}

// An exclusive scope has no token to record, so it sends nothing.
func TestOwnerDoesNotDeleteADeletedKeyAgain(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		plantTombstone(e.store, e.token(1), "out/k")
		tombstone := e.store.Body("out/k")
		e.is(errorOf(e.guard(nil).Delete(e.Context(), e.token(2), "out/k", nil)), engine.ErrNotFound)
		e.holds("out/k", tombstone)
	})
}
