package engine_test

import (
	"context"
	"errors"
	"io"
	"math"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A missedByGet store has objects that only HEAD finds.
type missedByGet struct{ *mems3.Store }

func (missedByGet) Get(context.Context, string, engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	return engine.Object{}, nil, engine.ErrNotFound
}

// The scope "job" owns out/, and is made again with one prefix.
func TestMakeExclusiveWritesNothingAfterAFailedCheck(t *testing.T) {
	for name, c := range map[string]struct {
		guard     func(*exclusiveFixture) *engine.Guard
		url, says string
	}{
		"a store that accepts expired requests": {func(e *exclusiveFixture) *engine.Guard {
			return e.profiled(engine.Profile{Pass: true})
		}, "s3://mem/new/", "rejects expired creates"},
		"a URL with a password": {func(e *exclusiveFixture) *engine.Guard { return e.guard(nil) }, "s3://ann:secret@mem/new/", "is not the URL of a prefix"},
		"the caller's check": {func(e *exclusiveFixture) *engine.Guard {
			return e.guard(&engine.Options{CheckOwned: func(owns []string) error { return errors.New("not " + owns[0]) }})
		}, "s3://mem/new/", "not s3://mem/out/"},
		"a prefix that can't be sampled": {func(e *exclusiveFixture) *engine.Guard {
			e.answersOnce("list", "new/", errNoAnswer)
			return e.guard(&engine.Options{MaxAttempts: 1})
		}, "s3://mem/new/", "look for other scopes under s3://mem/new/"},
		"a fence that only HEAD finds": {func(e *exclusiveFixture) *engine.Guard {
			return engine.New(missedByGet{e.store}, &engine.Options{MaxAttempts: 2})
		}, "s3://mem/new/", "HEAD finds it, but GET does not"},
		"no date for a missing fence": {func(e *exclusiveFixture) *engine.Guard {
			e.store.Remove(jobFenceKey)
			e.store.Now = func() time.Time { return time.Time{} }
			return e.guard(nil)
		}, "s3://mem/new/", "lack a Date"},
	} {
		t.Run(name, func(t *testing.T) {
			withoutWorkers(t, func(e *workersFixture) {
				e.plantScope("job", 1, "out/")
				e.says(errorOf(c.guard(e.exclusiveFixture).MakeExclusive(e.Context(), "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{c.url}})), c.says)
				e.deeplyEqual(e.store.Puts, 0)
			})
		})
	}
}

func TestFenceThatHasJustAppearedIsReadWithoutAPause(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		e.aheadOfFirst("head", jobFenceKey, func() { e.plantScope("job", 3, "out/") })
		f, err := e.guard(&engine.Options{MaxAttempts: 1}).MakeExclusive(e.Context(), "job", owningFolders("out"))
		e.is(err, nil)
		e.deeplyEqual([]any{f.Number, f.Owns}, []any{int64(3), []string{"s3://mem/out/"}})
	})
}

func TestOnlyANewPrefixWaitsForALostFence(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for prefix, waits := range map[string]bool{"out/": false, "new/": true} {
			o := owningFolders(prefix)
			o.AfterLostFence, o.DryRun = true, true
			f, err := e.guard(nil).MakeExclusive(e.Context(), "job", o)
			e.is(err, nil)
			e.deeplyEqual(!f.Quiet.IsZero(), waits)
		}
	})
}

func TestRebuildReadsTheListOfOwnersIfItCan(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.plantOwnerList("job", math.MaxInt64)
		e.store.Remove(jobFenceKey)
		check := func() error { return e.guard(nil).CheckRebuild(e.Context(), e.token(5), []string{workersURL}) }
		e.refusedWhole(check(), engine.Refusal{
			Reason: engine.ErrIssuerRefuses, URL: "scope job", Detail: "was left",
			Claim: &engine.Record{Issuer: jobIssuerID, Scope: "job", Number: math.MaxInt64, Sequence: 1, State: engine.Live},
		})
		for _, unreadable := range []error{engine.ErrDenied, engine.ErrRejected} {
			e.answersOnce("get", engine.ScopeKey("", "claims", "job"), unreadable)
			e.is(check(), nil)
		}
	})
}

func TestCheckOfARebuildLooksOnceForOverlaps(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.plantScope("beside", 1, "logs/")
		requests := e.sortedRequests(engine.ScopeFenceKey("", "beside"), func() { e.is(e.guard(nil).CheckRebuild(e.Context(), e.token(5), nil), nil) })
		e.deeplyEqual(requests, []string{"get"})
	})
}

func TestRepairOfALostFenceNeedsItsSigns(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		g := e.guard(&engine.Options{Root: "team"})
		f, err := g.RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{Owns: []string{workersURL}, DryRun: true})
		e.is(err, nil)
		e.deeplyEqual([]any{f.Number, f.Date}, []any{int64(0), fakeDate(0)})

		e.denyUnder("put", allSigns)
		e.is(errorOf(g.RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{Owns: []string{workersURL}})), engine.ErrDenied)
		e.holds(engine.ScopeFenceKey("team", "many"), noObject)
	})
}
