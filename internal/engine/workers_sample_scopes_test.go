package engine_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// The key "out" is not under out/, so its scope may keep writing it.
func TestSampleIgnoresTheKeyNamedLikeItsPrefix(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.plantRecord("out", "many", 1, engine.Live)
		plantUnconverted(e.store, e.oldToken(1))
		s, err := e.sample()
		e.is(err, nil)
		e.deeplyEqual(s, engine.Sample{})
	})
}

func TestSampleNamesEachScopeWithoutAFence(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		for key, scope := range map[string]string{"out/a": "one", "out/b": "two", "out/c": "one"} {
			e.plantRecord(key, scope, 1, engine.Live)
		}
		s, err := e.sample()
		e.is(err, nil)
		var scopes []string
		for _, other := range s.Others {
			scopes = append(scopes, other.Scope)
		}
		slices.Sort(scopes)
		e.deeplyEqual(scopes, []string{"one", "two"})
	})
}

// Another counter's object is replaceable in any case. Only the question whether its scope has a fence needs a request.
func TestSampleIsInterruptedWhileItLooksForAFence(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		held := e.record(9, engine.Live)
		held.Issuer = engine.IssuerID{2}
		e.store.Overwrite(outputKey, "", map[string]string{engine.RecordKey: held.String()})
		ctx := e.within(time.Second)
		e.store.SwapBefore(func(_, key string) error {
			if key == workersFenceKey {
				<-ctx.Done()
			}
			return nil
		})
		s, err := e.g.CheckReplaceable(ctx, workersScope, jobIssuerID, workersURL)
		e.is(err, context.DeadlineExceeded)
		e.deeplyEqual(s, engine.Sample{})
	})
}
