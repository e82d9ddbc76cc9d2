package engine_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A watchedOwnerList is a store that notes the readings of the list of owners of the scope "job".
type watchedOwnerList struct {
	*mems3.Store
	// silent leaves a reading without an answer.
	silent       bool
	begun, ended atomic.Bool
}

func (s *watchedOwnerList) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if key == engine.ScopeKey("", "claims", "job") {
		s.begun.Store(true)
		defer s.ended.Store(true)
		if s.silent {
			<-ctx.Done()
		}
	}
	return s.Store.Get(ctx, key, o)
}

// claim claims the scope with a new Guard that has an owner to record.
func (s *watchedOwnerList) claim(e *exclusiveFixture, n int64) error {
	_, err := engine.New(s, &engine.Options{Owner: engine.Owner{User: "cron"}}).Claim(e.Context(), e.token(n), nil)
	return err
}

func TestOwnerListIsReadDuringTheClaim(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s := &watchedOwnerList{Store: e.store}
		e.aheadOfFirst("put", jobFenceKey, func() {
			synctest.Wait()
			if !s.begun.Load() {
				e.Error("the reading waits for the claim's answer")
			}
		})
		e.is(s.claim(e, 1), nil)
	})
}

func TestJoinerLeavesTheOwnerListAlone(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(e.claimScope("job", 1), nil)
		s := &watchedOwnerList{Store: e.store}
		e.is(s.claim(e, 1), nil)
		if s.begun.Load() {
			e.Error("it has read the list")
		}
	})
}

func TestFailedClaimEndsItsReadingOfTheOwnerList(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s := &watchedOwnerList{Store: e.store, silent: true}
		e.denyUnder("put", jobFenceKey)
		e.takes(0, 0, func() { e.is(s.claim(e, 1), engine.ErrDenied) })
		synctest.Wait()
		if s.begun.Load() && !s.ended.Load() {
			e.Error("the reading goes on")
		}
	})
}

func TestOwnerListThatChangesDuringAClaim(t *testing.T) {
	withoutScopes(t, "keeps both owners", func(e *exclusiveFixture) {
		e.is(e.makeScope("job", "out/"), nil)
		claim := func(n int64) {
			_, err := e.guard(&engine.Options{Owner: engine.Owner{User: "cron"}}).Claim(e.Context(), e.scopeToken(jobIssuerID, "job", n, "s3://mem/"), nil)
			e.is(err, nil)
		}
		e.aheadOfFirst("put", jobFenceKey, func() {
			synctest.Wait() // the second owner has read the list
			claim(1)
		})
		claim(2)
		owners, err := e.guard(nil).Owners(e.Context(), "", "job")
		if err != nil || len(owners) != 2 || owners[0].Number != 2 {
			e.Errorf("got %+v, %v", owners, err)
		}
	})
}
