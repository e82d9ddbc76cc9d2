package engine_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestPausesBetweenTheSwapsOfAClaim(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("swap", 1, 0, engine.ErrExpired)
		e.takes(100*time.Millisecond, 100*time.Millisecond, func() { e.is(p.claim(1), nil) })
		// A conflict says nothing about the condition, however often it comes.
		p.fault("swap", 49, 0, engine.ErrConflict)
		const pauses = (200 + 300 + 400 + 45*500) * time.Millisecond
		e.takes(pauses, pauses, func() { e.is(p.claim(2), nil) })
	})
}

func TestClaimWithoutAFinalResponse(t *testing.T) {
	for name, tt := range map[string]struct {
		delay       time.Duration
		fault       error
		unconfirmed bool
	}{
		"interrupted swap": {time.Hour, nil, true},
		"lost responses":   {0, io.ErrUnexpectedEOF, true},
		"unsent swaps":     {0, engine.ErrNotSent, false},
		"denied swap":      {0, engine.ErrDenied, false},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				p := e.permitProcess(engine.Options{})
				p.fault("swap", 100, tt.delay, tt.fault)
				ctx, cancel := context.WithTimeout(e.Context(), 10*time.Second)
				defer cancel()
				if _, err := p.g.Claim(ctx, e.token(1), nil); err == nil || errors.Is(err, engine.ErrClaimUnconfirmed) != tt.unconfirmed {
					e.Errorf("got %v", err)
				}
			})
		})
	}
}

func TestAdviceForARejectedSwapDependsOnTheStatus(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for answer, missing := range map[error]bool{engine.ErrNotFound: true, engine.ErrPreconditionFailed: false} {
			e.store.Before = always("put", answer)
			e.advises(e.claimScope("job", 1), storefault.ForRefusal(jobFenceURL, `"e"`, missing)...)
		}
	})
}

// Each rival's swap changes the ETag, so the store is right to reject ours.
func TestClaimOutlastsManyRivals(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var rivals int64
		var rivalSwaps bool
		e.store.Before = func(op, _ string) error {
			if op != "put" || rivalSwaps || rivals == 30 {
				return nil
			}
			rivals++
			rivalSwaps = true
			defer func() { rivalSwaps = false }()
			return e.claimScope("job", rivals)
		}
		e.is(e.claimScope("job", 1000), nil)
		e.deeplyEqual(rivals, int64(30))
	})
}

func TestJoiningWriteUsesTheFenceThatWasRead(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(e.claimScope("job", 1), nil)
		p := e.permitProcess(engine.Options{})
		e.is(errors.Join(p.read(), p.write(1)), nil)
		p.sent("0s read swap write(30s)")
	})
}

func TestPermitOfAClaimIsRenewedTenSecondsEarly(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		for range 6 {
			e.is(p.write(1), nil)
			time.Sleep(5 * time.Second)
		}
		p.sent("0s swap, 25s swap", "swap")
	})
}

func TestHolderWatchesTheFenceWhileARequestOutlastsItsPermit(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("write", 1, 50*time.Second, nil)
		written := p.start(func() error { return p.write(1) })
		time.Sleep(40*time.Second + halfASecond)
		p.requests()
		time.Sleep(2 * time.Second)
		p.sent("41s read, 42s read")
		e.is(written(), nil)
	})
}

func TestFirstPollOfAWaitingOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.afterAFleet(1, 0)
		claimant, joiner := e.permitProcess(engine.Options{}), e.permitProcess(engine.Options{})
		e.is(errorOf(claimant.g.Claim(claimant.within(halfASecond), e.token(2), nil)), context.DeadlineExceeded)
		claimant.sent("0s read swap, 0.25s read")
		e.is(errorOf(joiner.g.Claim(joiner.within(3*halfASecond), e.token(2), nil)), context.DeadlineExceeded)
		joiner.sent("0.5s read, 1.5s read")
	})
}

func TestWaitingOwnerPollsAtLeastEveryHalfMinute(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.afterAFleet(1, 30)
		p := e.permitProcess(engine.Options{})
		e.is(errorOf(p.g.Claim(p.within(45*time.Second), e.token(2), nil)), context.DeadlineExceeded)
		p.sent("0s read swap, 30s read")
	})
}

func TestRefusedWaitSaysHowLongItWouldBe(t *testing.T) {
	for entries, handsOver := range []bool{false, true} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.afterAFleet(entries, 30)
			err := e.permitProcess(engine.Options{NoWait: true}).claim(2)
			r := wantRefusal(e.T, err, engine.ErrLeaseHeld)
			early, _ := errors.AsType[engine.TooEarlyError](err)
			e.deeplyEqual([]any{r.Key, r.URL, early.By, strings.Contains(r.Detail, "hands over")}, []any{jobFenceKey, jobFenceURL, 166 * time.Second, handsOver})
		})
	}
}

// A stalledOwners never answers a read of a list of owners.
type stalledOwners struct {
	engine.Store
	begun, ended atomic.Int64
}

func (s *stalledOwners) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if key != engine.ScopeKey("", "claims", "job") {
		return s.Store.Get(ctx, key, o)
	}
	s.begun.Add(1)
	defer s.ended.Add(1)
	<-ctx.Done()
	return engine.Object{}, nil, ctx.Err()
}

func TestOwnersAreReadDuringTheSwapAndNoLonger(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("swap", 1, time.Millisecond, engine.ErrDenied)
		store := &stalledOwners{Store: p.permitTap}
		g := engine.New(store, &engine.Options{Owner: engine.Owner{User: "ann"}})
		e.is(errorOf(g.Claim(e.Context(), e.token(1), nil)), engine.ErrDenied)
		e.deeplyEqual([]int64{store.begun.Load(), store.ended.Load()}, []int64{1, 1})
	})
}

func TestCheckOfTheStoreRetriesItsProfile(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		down := once("profile", 1, errNoAnswer)
		e.is(e.guard(&engine.Options{Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, LimitedWrites: true}, down("profile", "")
		}}).CheckStore(e.Context(), true), nil)
	})
}

func TestDamagedNeighbourDoesNotStopAFirstClaim(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.plantDamagedScope("rival")
		e.is(e.claimScope("job", 1), nil)
	})
}

func TestWriteChecksItsKeyAgainstTheFenceThatItClaimed(t *testing.T) {
	withoutScopes(t, "a prefix is gone since it was read", func(e *exclusiveFixture) {
		e.plantScope("job", 1, "out/", "old/")
		g := e.guard(nil)
		e.is(errorOf(g.Claimed(e.Context(), "job")), nil)
		e.plantScope("job", 2, "out/")
		e.putEnds(g, 3, "old/k", engine.ErrNotOwned)
		e.is(g.Release(e.Context()), nil)
	})
}

// An untestedServer is a remote store without a profile.
type untestedServer struct{ engine.Store }

func (untestedServer) Traits() engine.Traits { return engine.Traits{Remote: true} }

func TestPermitAllowsForLocksIfOnlyTheObjectsAreOnAServer(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := engine.New(untestedServer{e.store}, &engine.Options{RootStore: e.store, Holder: "me"})
		e.putEnds(g, 1, "out/k", nil)
		e.fenceLists("token 1, me until 630s")
		e.is(g.Release(e.Context()), nil)
	})
}
