package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// The full waits, after a write that has just taken a permit.
const (
	shortFullWait = 165 * time.Second
	longFullWait  = shortFullWait + 10*time.Minute
)

// provenWith is a profile for exclusive scopes, with more fields.
func provenWith(more string) engine.ProfileSource {
	return func(context.Context) (engine.Profile, error) {
		return engine.ParseProfile([]byte(profileWith(`,"limited_writes":true` + more)))
	}
}

// mayLock are the options for a store whose profile does not say that writes pass readers.
func mayLock() *engine.Options { return &engine.Options{Profile: provenWith(""), MaxAttempts: 1} }

// A server has a profile, as the Stores of package s3store do.
type server struct{ *mems3.Store }

func (server) Profile(engine.Store, string, *slog.Logger) engine.ProfileSource { return provenWith("") }

func (server) Traits() engine.Traits { return engine.Traits{Remote: true} }

// takeoverTakes checks how long a newer owner waits.
func (e *exclusiveFixture) takeoverTakes(want time.Duration) {
	e.Helper()
	e.takes(want, want+2*time.Second, func() { e.session(e.guard(nil), 9) })
}

// Only a store that is known to let writes pass readers gets the short wait.
func TestLockWaitFollowsTheProfile(t *testing.T) {
	unproven := func(e *exclusiveFixture) engine.ProfileSource {
		return engine.GlanceProfile(e.store, "", "here", "mem")
	}
	for name, c := range map[string]struct {
		guard func(e *exclusiveFixture) *engine.Guard
		want  time.Duration
	}{
		"the profile does not say": {func(e *exclusiveFixture) *engine.Guard { return e.guard(mayLock()) }, longFullWait},
		"writes pass readers": {func(e *exclusiveFixture) *engine.Guard {
			return engine.New(server{e.store}, &engine.Options{Profile: provenWith(`,"writes_pass_readers":true`)})
		}, shortFullWait},
		"vouched for": {func(e *exclusiveFixture) *engine.Guard {
			return e.guard(&engine.Options{Profile: engine.VouchedProfile(unproven(e))})
		}, longFullWait},
		"a server, and no source": {func(e *exclusiveFixture) *engine.Guard { return engine.New(server{e.store}, nil) }, longFullWait},
		"only the root is a server": {func(e *exclusiveFixture) *engine.Guard {
			return engine.New(e.store, &engine.Options{RootStore: server{e.store}})
		}, longFullWait},
		"another store, and no source": {func(e *exclusiveFixture) *engine.Guard { return e.guard(nil) }, shortFullWait},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				g := c.guard(e)
				_, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes(nil), nil) // the claim takes the permit
				e.is(err, nil)
				if left := time.Until(e.fence().Permits[0].Until); left != c.want-135*time.Second {
					e.Errorf("the entry lasts %s", left)
				}
				e.is(g.Release(e.Context()), nil)
			})
		})
	}
}

// The longer entry costs no swap, the requests expire as ever, and a clean end leaves no wait.
func TestLockWaitIsOnlyInTheFence(t *testing.T) {
	swaps := map[bool]int{}
	for locks, o := range map[bool]*engine.Options{true: mayLock(), false: nil} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			g := e.guard(o)
			for i := range 30 {
				_, err := g.Put(e.Context(), e.token(1), fmt.Sprint("out/", i), engine.Bytes(nil), nil)
				e.is(err, nil)
				l := e.store.Conditions[len(e.store.Conditions)-1].Limit()
				if left := time.Until(l.From.Add(l.For)); left > 30*time.Second {
					e.Fatalf("write %d is valid for %s", i, left)
				}
				time.Sleep(3 * time.Second)
			}
			e.is(g.Release(e.Context()), nil)
			swaps[locks] = e.store.Puts - 30
			e.takeoverTakes(0)
		})
	}
	if swaps[true] != swaps[false] {
		t.Errorf("swaps: %v", swaps)
	}
}

// A release cuts the entry down to its unanswered request, which keeps its time for the lock. So does
// a later permit's release, after B + S.
func TestLockWaitOfAnUnansweredRequest(t *testing.T) {
	for _, later := range []time.Duration{0, 5 * time.Minute} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			g := engine.New(&delayer{Store: e.store, key: "out/lost"}, mayLock())
			s := e.session(g, 1)
			e.is(e.put(s, "out/lost", "x"), engine.ErrOutcomeUnknown)
			time.Sleep(later)
			e.is(e.put(s, "out/other", "x"), nil)
			e.is(g.Release(e.Context()), nil)
			e.takeoverTakes(longFullWait - later)
		})
	}
}

// An owner's own lost delete may wait behind a reader too.
func TestLockWaitOfTheOwnersLostRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		store := &delayer{Store: e.store}
		s := e.session(engine.New(store, mayLock()), 1)
		e.is(e.put(s, "out/k", "old"), nil)
		store.key = "out/k"
		r, ok := errors.AsType[*engine.Refusal](e.delete(s, "out/k"))
		if !ok || time.Until(r.SettledFrom) != longFullWait {
			e.Fatalf("the delete got %+v", r)
		}
		e.takes(longFullWait, longFullWait+2*time.Second, func() { e.is(e.put(s, "out/k", "new"), nil) })
	})
}

// The shared permit has the time for the lock, but is not signed for, and is not kept in use by it.
func TestLockWaitOfTheSharedPermit(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var guards []*engine.Guard
		write := func() {
			g := e.guard(mayLock())
			guards = append(guards, g)
			_, err := g.Put(e.Context(), e.token(1), fmt.Sprint("out/", len(guards)), engine.Bytes(nil), nil)
			e.is(err, nil)
			l := e.store.LastCondition().Limit()
			if left := time.Until(l.From.Add(l.For)); left <= 0 || left > 30*time.Second {
				e.Fatalf("write %d is valid for %s", len(guards), left)
			}
		}
		for range 34 {
			write()
		}
		time.Sleep(20 * time.Second)
		write() // it extends the shared permit
		time.Sleep(40 * time.Second)
		write() // it takes an entry again
		if f := e.fence(); len(f.Permits) != 1 {
			e.Errorf("the fence has %d entries", len(f.Permits))
		}
		for _, g := range guards {
			e.is(g.Release(e.Context()), nil)
		}
		e.takeoverTakes(longFullWait - 40*time.Second)
	})
}

// With a long completion both extra times are recorded, and readers still accept the fence.
func TestLockWaitOfALongCompletion(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(*mayLock())
		p.fault("write", 1, halfASecond, nil)
		completed := p.start(p.longUpload())
		if left := time.Until(e.fence().Permits[0].Until); left != 25*time.Minute+30*time.Second {
			e.Errorf("the entry lasts %s", left)
		}
		e.is(completed(), nil)
		e.takeoverTakes(0)
	})
}

// A profile may lose its finding while a permit is in use.
func TestLockWaitAfterTheProfileHasChanged(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		finding := `,"writes_pass_readers":true`
		g := e.guard(&engine.Options{Profile: func(ctx context.Context) (engine.Profile, error) { return provenWith(finding)(ctx) }})
		s := e.session(g, 1)
		finding = ""
		time.Sleep(59 * time.Second)
		e.is(e.put(s, "out/a", ""), nil)
		time.Sleep(2 * time.Second)
		e.is(e.put(s, "out/b", ""), nil)
		if left := time.Until(e.fence().Permits[0].Until); left != 10*time.Minute+30*time.Second {
			e.Errorf("the entry lasts %s", left)
		}
		e.is(g.Release(e.Context()), nil)
	})
}

// An entry that lasts minutes is still given back after an outage.
func TestLockWaitIsGivenBackAfterAnOutage(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		back := time.Now().Add(2 * time.Minute)
		e.is(e.put(e.session(e.guard(mayLock()), 1), "out/k", ""), nil)
		e.store.SwapBefore(func(string, string) error {
			if time.Now().Before(back) {
				return engine.ErrNotSent
			}
			return nil
		})
		time.Sleep(2*time.Minute + 5*time.Second)
		e.takeoverTakes(0)
	})
}

func TestLockWaitOfARebuildAndAConversion(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Remove(jobFenceKey)
		f, err := e.guard(mayLock()).RebuildFence(e.Context(), e.token(5), []string{"s3://mem/out/"})
		if err != nil || time.Until(f.Quiet) != longFullWait {
			e.Errorf("rebuilt: %+v, %v", f, err)
		}
		f, err = e.guard(mayLock()).MakeExclusive(e.Context(), "old", engine.ExclusiveOptions{Issuer: jobIssuerID, Number: 7, Owns: []string{"s3://mem/old/"}})
		if err != nil || time.Until(f.Quiet) != 285*time.Second+10*time.Minute {
			e.Errorf("converted: %+v, %v", f, err)
		}
	})
}

// A saved profile says that writes pass readers only if that was found at all of its endpoints.
func TestWritesPassReadersAtEveryEndpoint(t *testing.T) {
	type storeTest struct {
		endpoint string
		passes   bool
	}
	for _, c := range []struct {
		first, second storeTest
		want          bool
	}{
		{storeTest{"here", false}, storeTest{"here", true}, true},
		{storeTest{"here", true}, storeTest{"here", false}, false},
		{storeTest{"there", true}, storeTest{"here", true}, true},
		{storeTest{"there", true}, storeTest{"here", false}, false},
		{storeTest{"there", false}, storeTest{"here", true}, false},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			for i, run := range []storeTest{c.first, c.second} {
				p := engine.Profile{Endpoint: run.endpoint, Bucket: "mem", Pass: true, Probe: 2}
				p.WritesPassReaders = run.passes
				_, err := e.guard(nil).SaveProfile(e.Context(), profileToken(e.T, int64(i+1)), "", p)
				e.is(err, nil)
			}
			p, err := engine.StoredProfile(e.store, "", c.first.endpoint, "mem")(e.Context())
			if err != nil || p.WritesPassReaders != c.want {
				e.Errorf("after %v and %v: %+v, %v", c.first, c.second, p, err)
			}
		})
	}
}

// advises checks that err refuses the store with the fixes for these faults.
func (e *exclusiveFixture) advises(err error, faults ...string) *engine.Refusal {
	e.Helper()
	r := wantRefusal(e.T, err, engine.ErrStoreUnsafe)
	want := []engine.Cure{{Kind: engine.CureOtherStore, URL: "s3://mem"}}
	if len(faults) > 0 {
		want = slices.Insert(want, 0, engine.Fix(strings.Join(faults, "; ")))
	}
	e.deeplyEqual(r.Cures, want)
	return r
}

func TestAdviceAfterAFailedProof(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		_, err := e.profiled(engine.Profile{Bucket: "mem", Failed: []string{"create-race"}}).Claim(e.Context(), e.token(1), nil)
		e.advises(err, storefault.Races)
		failed := []string{"limit-silent-body"}
		_, err = e.profiled(engine.Profile{Pass: true, LimitedWritesFailed: failed}).Claim(e.Context(), e.token(1), nil)
		e.advises(err, "have the store or its proxy drop an idle request sooner; start SeaweedFS with -s3.idleTimeout=50")
	})
}

func TestAdviceWhenAnUnchangedFenceIsRefused(t *testing.T) {
	for _, answer := range []error{engine.ErrPreconditionFailed, engine.ErrNotFound} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.Before = always("put", answer)
			_, err := e.guard(nil).Claim(e.Context(), e.token(1), nil)
			e.is(err, answer)
			r := e.advises(err, storefault.ForRefusal(e.store.URL(jobFenceKey), `"e"`, errors.Is(answer, engine.ErrNotFound))...)
			e.deeplyEqual([]string{r.Key, r.URL, r.Detail}, []string{jobFenceKey, e.store.URL(jobFenceKey), storefault.RefusesDetail})
		})
	}
}

func TestAdviceWhenAnUnchangedObjectIsRefused(t *testing.T) {
	for _, answer := range []error{engine.ErrPreconditionFailed, engine.ErrNotFound} { // a 404 for no object shows no split
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.Before = always("put", answer)
			_, err := newGuard(e.store).Put(e.Context(), token(e.T, 1), "k", engine.Bytes(nil), nil)
			e.advises(err, storefault.Refuses, storefault.Split("s3://mem/k"))
		})
	}
}

// Only a 404 makes a split the likelier cause.
func TestAdviceWhenAReplacementIsRefused(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		mustPut(e.T, newGuard(e.store), 1, "k", "first", nil)
		e.store.Before = always("put", engine.ErrPreconditionFailed)
		_, err := newGuard(e.store).Put(e.Context(), token(e.T, 2), "k", engine.Bytes(nil), nil)
		e.advises(err, storefault.Refuses, storefault.Split("s3://mem/k"))
	})
}

// A store that refuses a swap because a competitor has changed the fence is right, however often that happens.
func TestLostRacesForAFenceAreNoFaultOfTheStore(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		const races = 12
		var otherNumber int64
		var otherClaims atomic.Bool
		e.store.Before = func(op, key string) error {
			if op != "put" || key != jobFenceKey || otherNumber == races || otherClaims.Swap(true) {
				return nil
			}
			defer otherClaims.Store(false)
			otherNumber++
			return e.claimScope("job", otherNumber)
		}
		e.is(e.claimScope("job", 100), nil)
		e.deeplyEqual(otherNumber, int64(races))
	})
}

// A splitStore has objects that are split over its drives. Every third read shows another ETag, and
// it answers every PUT with 404.
type splitStore struct {
	*mems3.Store
	reads int
}

func (s *splitStore) either(obj engine.Object) engine.Object {
	if s.reads++; s.reads%3 == 0 {
		obj.ETag = `"former"`
	}
	return obj
}

func (s *splitStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, r, err := s.Store.Get(ctx, key, o)
	return s.either(obj), r, err
}

func (s *splitStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	return s.either(obj), err
}

func (*splitStore) Put(context.Context, string, engine.PutRequest) (engine.PutResult, error) {
	return engine.PutResult{}, engine.ErrNotFound
}

func TestAdviceForASplitObject(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		heals := func(err error, key string) {
			e.Helper()
			first := wantRefusal(e.T, err, engine.ErrStoreUnsafe).Cures[0]
			if !strings.HasSuffix(first.String(), "mc admin heal ALIAS/mem/"+key) {
				e.Errorf("the first advice for %s is %q", key, first.String())
			}
		}
		e.is(e.put(e.session(e.guard(nil), 1), "out/k", "first"), nil)
		_, err := engine.New(&splitStore{Store: e.store}, nil).Claim(e.Context(), e.token(2), nil)
		heals(err, jobFenceKey)

		_, err = newGuard(e.store).Put(e.Context(), token(e.T, 1), "k", engine.Bytes(nil), nil)
		e.is(err, nil)
		_, err = newGuard(&splitStore{Store: e.store}).Put(e.Context(), token(e.T, 2), "k", engine.Bytes(nil), nil)
		heals(err, "k")
	})
}
