package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

var uploadedInParts = strings.Repeat("x", rules.MinRandomPartsSize)

// A delayed completion would put an older worker's parts over a newer worker's output. Its upload is still open and the
// ETag that it names has recurred, so only its time limit prevents that.
func TestDelayedCompletionNeverFindsItsETagAgain(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.store.Bucket.CompletesAfterChange = true
		e.another(1, "A")
		observed := e.store.Newest(outputKey).ETag
		var deliver func()
		e.next("send", heldIn(&deliver))
		e.store.Before = always("abort", engine.ErrDenied)
		_, err := e.writeWith(e.Context(), e.worker(engine.Options{MaxAttempts: 1}), 2, uploadedInParts, engine.PutOptions{})
		e.is(err, engine.ErrOutcomeUnknown)

		e.is(e.write(3, "B"), nil)
		from := wantRefusal(e.T, e.write(4, "A"), engine.ErrLeaseHeld).PossibleFrom
		time.Sleep(time.Until(from))
		e.is(e.write(4, "A"), nil)
		e.deeplyEqual(e.store.Newest(outputKey).ETag, observed)
		deliver()
		if got := e.store.Body(outputKey); got != "A" {
			e.Errorf("the output has %d bytes", len(got))
		}
	})
}

// The parts take longer than a read of the fence is valid, so the completion depends on a new read.
func TestRepairWhilePartsAreUploaded(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.aheadOfFirst("create-upload", outputKey, func() {
			e.is(e.repair(9), nil)
			time.Sleep(3 * time.Second)
		})
		err := e.write(5, uploadedInParts)
		r := wantRefusal(e.T, err, engine.ErrStale)
		e.deeplyEqual(r.Claim, floorRecord(jobIssuerID, 9))
		e.deeplyEqual(err.Error(), r.Error()) // in the same words as any other write
		e.deeplyEqual(len(e.store.Written(outputKey)), 0)
		noUploads(e.T, e.store)
	})
}
