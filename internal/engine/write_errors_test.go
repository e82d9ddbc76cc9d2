package engine_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestErrorOfAPutNamesTheOperation(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", failing(engine.ErrDenied))
		e.says(e.write(1, "A"), "put "+outputURL+": ")
	})
}

func TestUnsupportedRequestIsAMissingFeature(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", failing(engine.ErrUnsupported))
		e.is(wantRefusal(e.T, e.write(1, "A"), engine.ErrStoreUnsafe), engine.ErrLacksFeature)
	})
}

// A 404 for an object that every HEAD finds has one likely cause.
func TestFixForAStoreThatKeepsMissingAnObject(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.g = e.worker(engine.Options{MaxAttempts: 2})
		e.next("send", slices.Repeat([]intercept{failing(engine.ErrNotFound)}, 2)...)
		e.deeplyEqual(wantRefusal(e.T, e.write(2, "B"), engine.ErrStoreUnsafe).Cures, engine.FaultCures("s3://mem", storefault.Split(outputURL)))
	})
}

func TestUnreadableProfileEndsAWriteBeforeAnyRequest(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.g = e.worker(engine.Options{Profile: func(context.Context) (engine.Profile, error) { return engine.Profile{}, engine.ErrDenied }})
		e.is(e.write(1, "A"), engine.ErrDenied)
		e.deeplyEqual(len(e.requests()), 0)
	})
}

func TestHookSaysHowMuchRoomItLacks(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		room := engine.MaxMetadata - len("x-amz-meta-fence-token"+e.record(1, engine.Live).String()+"x-amz-meta-entry")
		_, err := e.writeWith(e.Context(), e.g, 1, "A", engine.PutOptions{Hook: keeps(strings.Repeat("x", room+2))})
		e.is(err, engine.ErrInvalid)
		e.says(err, "no room for entry", "by at least 2 bytes")
	})
}

func TestChangeWithEmptyOptionsDoesNotOvertake(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, _ := e.afterLostDelete(engine.Options{NoWait: true})
		send := func(context.Context, engine.Limit) error { return nil }
		e.is(g.Change(e.Context(), e.token(1), "out/k", send, &engine.ChangeOptions{}), engine.ErrLeaseHeld)
	})
}
