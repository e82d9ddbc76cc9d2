package engine_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// derivedFromMany is a scope that the named worker "many" has derived from a source key.
var derivedFromMany = "many/s3-" + strings.Repeat("0", 32)

func (e *workersFixture) checkReplaceable() (unfenced string, err error) {
	s, err := e.sample()
	return s.Unfenced, err
}

func (e *workersFixture) sample() (engine.Sample, error) {
	return e.worker(engine.Options{}).CheckReplaceable(e.Context(), workersScope, jobIssuerID, workersURL)
}

func TestWorkerReplacesUnfencedObjects(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		for i, text := range []string{"A", "plain", noObject} {
			e.store.Overwrite(outputKey, "plain", nil)
			unfenced, err := e.checkReplaceable()
			e.is(err, nil)
			e.deeplyEqual(unfenced, outputURL)
			e.is(e.write(int64(i+1), text), nil)
			e.holds(outputKey, text)
		}
	})
}

// The objects and tombstones of a named worker become orphans when its scope is left, also those of derived scopes.
func TestWorkerReplacesOrphans(t *testing.T) {
	for _, scope := range []string{"many", derivedFromMany} {
		for _, state := range []engine.State{engine.Live, engine.Deleted} {
			withWorkers(t, func(e *workersFixture) {
				held := e.plantRecord(outputKey, scope, 1000, state)
				refused := func() {
					e.Helper()
					time.Sleep(5 * time.Second) // the lookup of the other scope expires
					e.refusedWhole(e.write(1, "A"), engine.Refusal{
						Reason: engine.ErrScopeMismatch, Key: outputKey, URL: outputURL, Offered: e.record(1, engine.Live), Held: held,
						Detail: "leave it, or else delete the object with another client",
					})
					e.is(e.write(1, noObject), engine.ErrScopeMismatch)
					e.refusedWhole(errorOf(e.checkReplaceable()), engine.Refusal{
						Reason: engine.ErrScopeMismatch, URL: workersURL, Detail: outputURL + " was written in scope many, which may still write it",
						Err: errors.New("stop its writers and leave that scope first (at its root, and also at the top of the bucket), or choose another prefix"),
					})
				}
				plantUnconverted(e.store, e.oldToken(1))
				refused()
				e.is(errorOf(e.guard(&engine.Options{NoWait: true}).Leave(e.Context(), "", "many", jobIssuerID)), engine.ErrLeaseHeld)
				refused()

				e.leave("many")
				unfenced, err := e.checkReplaceable()
				e.is(err, nil)
				e.deeplyEqual(unfenced, "")
				e.writes(1, "A", engine.Replaced)
			})
		}
	}
}

// The record of a numbered scope with a name does not say where its fence is, so the check looks under every root.
func TestOrphanOfANumberedScope(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		o := owningFolders("elsewhere/")
		o.Issuer = engine.NumberedIssuer()
		e.is(errorOf(e.guard(nil).MakeExclusive(e.Context(), "job", o)), nil)
		e.claimAs("ann", e.scopeToken(o.Issuer, "job", 5, "s3://mem/"))
		held := engine.Record{Issuer: o.Issuer, Scope: "job", Number: 5, Sequence: 1, State: engine.Live}
		e.store.Overwrite(outputKey, "", map[string]string{engine.RecordKey: held.String()})
		e.is(errorOf(e.checkReplaceable()), nil)
	})
}

// Another named scope's object counts as unfenced, unless that scope's fence can't be read or admits writers at the key.
// Another URL scope's object needs a fence that shows that.
func TestWorkerMeetsAnotherScope(t *testing.T) {
	nothing := func(*workersFixture) {}
	elsewhere := scopeOfFolder("elsewhere/")
	sharedAt := func(prefix string) func(*workersFixture) {
		return func(e *workersFixture) {
			apart, key := mems3.New(), engine.ScopeFenceKey("", "many")
			e.is(errorOf(engine.New(apart, nil).MakeWorkers(e.Context(), "many", sharingFolders(prefix))), nil)
			e.store.Overwrite(key, apart.Body(key), apart.Newest(key).Metadata)
		}
	}
	for name, c := range map[string]struct {
		scope   string
		arrange func(*workersFixture)
		want    error
		// asks is set if init must ask whether the scope's writers have ended.
		asks bool
	}{
		"no fence":                     {"many", nothing, nil, true},
		"a position token":             {derivedFromMany, nothing, nil, true},
		"a job with the parent's name": {derivedFromMany, func(e *workersFixture) { e.plantScope("many", 1, "out/") }, nil, true},
		"a job elsewhere":              {"many", func(e *workersFixture) { e.plantScope("many", 1, "elsewhere/") }, nil, false},
		"a job here":                   {"many", func(e *workersFixture) { e.plantScope("many", 1, "out/") }, engine.ErrScopeMismatch, false},
		"workers elsewhere":            {"many", sharedAt("elsewhere/"), nil, false},
		"workers here":                 {"many", sharedAt("out/"), engine.ErrScopeMismatch, false},
		"a damaged fence":              {"many", func(e *workersFixture) { e.plantDamagedScope("many") }, engine.ErrScopeMismatch, false},
		"an unreadable fence":          {"many", func(e *workersFixture) { e.denyUnder("head", engine.ScopeFenceKey("", "many")) }, engine.ErrScopeMismatch, false},
		"a URL without a fence":        {elsewhere, nothing, engine.ErrScopeMismatch, false},
		"a URL elsewhere":              {elsewhere, func(e *workersFixture) { e.plantScope(elsewhere, 1, "elsewhere/") }, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				for _, key := range []string{outputKey, "out/other"} {
					e.plantRecord(key, c.scope, 1000, engine.Live)
				}
				c.arrange(e)
				s, err := e.sample()
				e.is(err, c.want)
				if asks := len(s.Others) == 1 && s.Others[0].Scope == "many"; asks != c.asks || len(s.Others) > 1 {
					e.Errorf("the sample has %+v", s.Others)
				}
				e.is(e.write(1, "A"), c.want)
			})
		})
	}
}

// Every event has its own token, and must not cost a read of the other scope's fence.
func TestWorkersShareTheirLookups(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.leave("many")
		for n := range int64(3) {
			e.plantRecord(outputKey, derivedFromMany, 1000, engine.Live)
			lookups := e.sortedRequests(engine.ScopeFenceKey("", "many"), func() { e.writes(n+1, "A", engine.Replaced) })
			e.deeplyEqual(len(lookups) > 0, n == 0)
		}
	})
}

// The scope's own fence admits only one counter, so another counter's object is an orphan.
func TestWorkerMeetsAnotherCounter(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		held := e.record(9, engine.Live)
		held.Issuer = engine.IssuerID{2}
		e.store.Overwrite(outputKey, "", map[string]string{engine.RecordKey: held.String()})
		e.writes(5, "A", engine.Replaced)
	})
}

func TestSampleFindsTheHighestOwnNumber(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		for key, n := range map[string]int64{"out/a": 3, "out/b": 9, "out/c": 4} {
			e.plantRecord(key, workersScope, n, engine.Live)
		}
		s, err := e.sample()
		e.is(err, nil)
		e.deeplyEqual([]any{s.Highest.Number, s.Highest.URL}, []any{int64(9), "s3://mem/out/b"})
	})
}

func TestCheckReplaceableSkips(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.plantRecord("out/a", workersScope, 1, engine.Live)
		e.plantRecord("out", "many", 1, engine.Live)
		e.store.Overwrite("out/.s3fence/profile.json", "", nil)
		unfenced, err := e.checkReplaceable()
		e.is(err, nil)
		e.deeplyEqual(unfenced, "")

		// What is skipped does not end the check.
		e.store.Overwrite("out/b", "", nil)
		e.plantRecord("out/c", "many", 1, engine.Live)
		plantUnconverted(e.store, e.oldToken(1))
		e.is(errorOf(e.checkReplaceable()), engine.ErrScopeMismatch)
	})
}

func TestCheckReplaceableFails(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.plantRecord(outputKey, "many", 1, engine.Live)
		ctx := e.within(time.Second)
		e.store.SwapBefore(func(_, key string) error {
			if key == engine.ScopeFenceKey("", "many") {
				<-ctx.Done()
			}
			return nil
		})
		e.is(errorOf(e.g.CheckReplaceable(ctx, workersScope, jobIssuerID, workersURL)), context.DeadlineExceeded)

		e.denyUnder("list", "out/")
		err := errorOf(e.checkReplaceable())
		e.is(err, engine.ErrDenied)
		e.says(err, "look for other scopes under "+workersURL)
	})
}
