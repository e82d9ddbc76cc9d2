package engine_test

import (
	"context"
	"crypto/rand"
	"io"
	"math"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

var unconvertedFenceKey = engine.ScopeFenceKey("", "many")

// leaveMany leaves the scope "many" with g.
func (e *exclusiveFixture) leaveMany(g *engine.Guard) error {
	return errorOf(g.Leave(e.Context(), "", "many", jobIssuerID))
}

// Release 0.18.0 must be able to read the last claim, or its writers would not stop.
func TestLastClaimOfAnUnconvertedScopeHasTheOldFormat(t *testing.T) {
	for name, arrange := range map[string]func(*exclusiveFixture){
		"without a fence": func(*exclusiveFixture) {},
		"with a claim":    func(e *exclusiveFixture) { plantUnconverted(e.store, e.oldToken(5)) },
		"after a lost response": func(e *exclusiveFixture) {
			e.store.After = func(string, string) error { e.store.After = nil; return errNoAnswer }
		},
		"after a race with a claim": func(e *exclusiveFixture) {
			e.aheadOfFirst("put", unconvertedFenceKey, func() { plantUnconverted(e.store, e.oldToken(6)) })
		},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			arrange(e)
			e.is(e.leaveMany(e.as("ann")), nil)
			fence := e.store.Newest(unconvertedFenceKey)
			r, err := engine.ParseRecord(fence.Metadata[engine.RecordKey])
			e.is(err, nil)
			e.deeplyEqual(r, engine.Record{Issuer: jobIssuerID, Scope: "many", Number: math.MaxInt64, Sequence: 1, WriteID: r.WriteID, State: engine.Live})
			e.deeplyEqual([]any{string(fence.Body), fence.ContentType, r.WriteID == engine.WriteID{}}, []any{legacyText("s3fence_scope", r), "application/json", false})

			owners := e.owners("many")
			e.deeplyEqual(len(owners), 1)
			e.deeplyEqual([]any{owners[0].User, owners[0].Number}, []any{"ann", r.Number})
		})
	}
}

// Another process changes the fence after Leave has found the scope to be unconverted.
func TestLeavingAnUnconvertedScopeKeepsAChangedFence(t *testing.T) {
	changed := func(e *exclusiveFixture, err error) {
		e.deeplyEqual(err.Error(), "end scope many: its fence has changed meanwhile: repeat this")
	}
	for name, c := range map[string]struct {
		change func(*exclusiveFixture)
		check  func(*exclusiveFixture, error)
	}{
		"converted":   {func(e *exclusiveFixture) { e.plantScope("many", 6, "out/") }, changed},
		"overwritten": {func(e *exclusiveFixture) { e.store.Overwrite(unconvertedFenceKey, "{}", nil) }, changed},
		"claimed by another counter": {
			func(e *exclusiveFixture) { plantUnconverted(e.store, e.scopeToken(otherID, "many", 6, "")) },
			func(e *exclusiveFixture, err error) {
				e.refusedWhole(err, engine.Refusal{
					Reason: engine.ErrIssuerMismatch, Key: unconvertedFenceKey, URL: memHome + unconvertedFenceKey,
					Offered: engine.Record{Issuer: jobIssuerID, Scope: "many", Number: math.MaxInt64, Sequence: 1, State: engine.Live},
					Held:    &engine.Record{Issuer: otherID, Scope: "many", Number: 6, Sequence: 1, WriteID: engine.WriteID{9}, State: engine.Live},
					Cures:   []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: "many", Issuer: otherID}},
				})
			},
		},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			plantUnconverted(e.store, e.oldToken(5))
			heads := 0
			e.store.Before = func(string, string) error {
				if heads++; heads == 2 {
					c.change(e)
				}
				return nil
			}
			err := e.leaveMany(e.guard(nil))
			e.deeplyEqual([]any{err != nil, heads, e.store.Puts}, []any{true, 2, 0})
			c.check(e, err)
		})
	}
}

func TestUnconvertedScopeIsNotLeftAfterAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		guard func(*exclusiveFixture) *engine.Guard
		want  error
	}{
		"the store has failed its test": {func(e *exclusiveFixture) *engine.Guard { return e.profiled(engine.Profile{}) }, engine.ErrStoreUnsafe},
		"the fence can't be read again": {func(e *exclusiveFixture) *engine.Guard {
			e.answersOnce("head", unconvertedFenceKey, nil, engine.ErrDenied)
			return e.guard(nil)
		}, engine.ErrDenied},
		"the fence can't be written": {func(e *exclusiveFixture) *engine.Guard {
			e.denyUnder("put", unconvertedFenceKey)
			return e.guard(nil)
		}, engine.ErrDenied},
		"there is no write id": {func(e *exclusiveFixture) *engine.Guard {
			return e.guard(&engine.Options{Rand: io.LimitReader(rand.Reader, int64(len(engine.WriteID{})))}) // enough for the holder's id
		}, io.EOF},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			plantUnconverted(e.store, e.oldToken(5))
			before := e.store.Body(unconvertedFenceKey)
			e.takes(0, 0, func() { e.is(e.leaveMany(c.guard(e)), c.want) })
			e.deeplyEqual(e.store.Body(unconvertedFenceKey), before)
		})
	}
}

// An editedHeads store changes the result of each HEAD.
type editedHeads struct {
	*mems3.Store
	edit func(*engine.Object)
}

func (s editedHeads) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	s.edit(&obj)
	return obj, err
}

func TestWaitForUnconvertedWritersNeedsBothDates(t *testing.T) {
	for name, edit := range map[string]func(*engine.Object){
		"Date":          func(obj *engine.Object) { obj.Date = time.Time{} },
		"Last-Modified": func(obj *engine.Object) { obj.LastModified = time.Time{} },
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			e.is(e.leaveMany(engine.New(editedHeads{e.store, edit}, &engine.Options{NoWait: true})), engine.ErrStoreUnsafe)
		})
	}
}

func TestWaitForUnconvertedWritersIsExplained(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		err := e.leaveMany(e.guard(&engine.Options{NoWait: true}))
		e.deeplyEqual(fakeClock(wantRefusal(e.T, err, engine.ErrLeaseHeld).PossibleFrom), "287s")
		e.says(err, "requests of its writers may still be in flight")

		before := e.store.Heads
		e.is(e.leaveMany(e.guard(nil)), nil)
		if n := e.store.Heads - before; n > 15 {
			e.Errorf("it read the fence %d times", n)
		}
	})
}

func TestWaitForUnconvertedWritersCountsFromAWholeSecond(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		time.Sleep(1500 * time.Millisecond)
		err := e.leaveMany(e.guard(&engine.Options{NoWait: true}))
		e.deeplyEqual(fakeClock(wantRefusal(e.T, err, engine.ErrLeaseHeld).PossibleFrom), "288s")
	})
}

func TestLeavingAnUnconvertedScopeRetriesTheProfile(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		reads := 0
		profile := func(context.Context) (engine.Profile, error) {
			if reads++; reads == 1 {
				return engine.Profile{}, errNoAnswer
			}
			return engine.Profile{Pass: true}, nil // it need not reject expired requests
		}
		e.is(e.leaveMany(e.guard(&engine.Options{Profile: profile})), nil)
	})
}

// A rebuild that ends the scope revives nothing.
func TestLastClaimOfAnUnconvertedScopeCanBeRebuilt(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		plantUnconverted(e.store, e.oldToken(math.MaxInt64))
		last := e.scopeToken(jobIssuerID, "many", math.MaxInt64, memHome)
		e.is(errorOf(e.guard(nil).RebuildFence(e.Context(), last, []string{workersURL})), nil)
		e.deeplyEqual(e.fenceOfMany().Number, last.Number())
	})
}
