package guard_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/internal/scopename"
)

// failingFence answers the first n requests for the guard's own objects with err.
func failingFence(n int64, err error) func(string, string) error {
	var seen atomic.Int64
	return func(_, key string) error {
		if guard.IsOwn(key) && seen.Add(1) <= n {
			return err
		}
		return nil
	}
}

// A refusal says what happened to the scope fence, and what to do about it.
func TestScopeFenceRefusals(t *testing.T) {
	key := guard.ScopeFenceKey("", testScope)
	undo := guard.Cure{Kind: guard.CureUndo, URL: "s3://mem/" + key}
	signpost := guard.Record{Issuer: guard.IssuerID([]byte(scopename.Signpost)), Scope: testScope, Number: 1, Sequence: 1, State: guard.Live}
	for record, want := range map[string]struct {
		reason guard.Reason
		says   string
		cause  bool
		cure   guard.Cure
	}{
		"":                {guard.ErrUnfenced, "overwritten without s3fence", false, undo},
		"48":              {guard.ErrCorruptRecord, "edited without s3fence", true, undo},
		signpost.String(): {guard.ErrMalformedToken, "under another root", true, guard.Cure{Kind: guard.CureFreshToken, Scope: testScope}},
	} {
		m := mems3.New()
		m.Overwrite(key, "{}", map[string]string{guard.RecordKey: record})
		_, err := claiming(m, 0).Put(t.Context(), token(t, 5), "k", guard.Bytes(nil), nil)
		if r := wantRefusal(t, err, want.reason); !strings.Contains(err.Error(), want.says) || (r.Err != nil) != want.cause || !reflect.DeepEqual(r.Cures, []guard.Cure{want.cure}) {
			t.Errorf("%q: %v, with %v", record, err, r.Cures)
		}
	}
}

// A delete marker is proof, so the fence is not looked for again.
func TestScopeFenceUnderADeleteMarker(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = guard.VersioningOn
	g := claiming(m, 0)
	m.Remove(mustClaim(t, g, 5).Key)
	m.Heads = 0
	if _, err := g.Claimed(t.Context(), testScope); !errors.Is(err, guard.ErrFenceLost) || m.Heads != 1 {
		t.Errorf("%v, after %d requests", err, m.Heads)
	}
}

// A reading that failed does not make the scope count as unclaimed.
func TestClaimedFails(t *testing.T) {
	m := mems3.New()
	mustClaim(t, claiming(m, 0), 9)
	g := claiming(m, time.Hour)
	m.Before = failingFence(1, guard.ErrDenied)
	if _, err := g.Claimed(t.Context(), testScope); !errors.Is(err, guard.ErrDenied) {
		t.Error(err)
	}
	_, err := g.Put(t.Context(), token(t, 5), "k", guard.Bytes(nil), nil)
	wantRefusal(t, err, guard.ErrStale)
}

// Once a scope is known to be exclusive, reading its fence takes one request.
func TestClaimedOfAnExclusiveScope(t *testing.T) {
	inEstate(t, func(e *estate) {
		g := e.guard(nil)
		for _, want := range []int64{2, 1} {
			_, err := g.Claimed(e.Context(), "job")
			if n := e.onFence.Swap(0); n != want || err != nil {
				e.Errorf("%d requests, want %d: %v", n, want, err)
			}
		}
		e.store.Before = failingFence(1, guard.ErrDenied)
		_, err := g.Claimed(e.Context(), "job")
		e.is(err, guard.ErrDenied)
	})
}

// Failed readings of the scope fence count towards the write's MaxAttempts.
func TestScopeFenceSharesTheAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, root := mems3.New(), mems3.New()
		m.Before, root.Before = once("put", 1, guard.ErrConflict), failingFence(2, errLost)
		g := guard.New(m, &guard.Options{RootStore: root, MaxAttempts: 3, FenceMaxAge: guard.EveryWrite})
		if _, err := g.Put(t.Context(), token(t, 5), "k", guard.Bytes(nil), nil); !errors.Is(err, guard.ErrConflict) {
			t.Error(err)
		}
	})
}

// The scope fence is read while the object is observed, so it costs no round trip. A claim
// observes the fence anyway.
func TestScopeFenceIsReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := mems3.New(), time.Now()
		m.Before = func(string, string) error { time.Sleep(time.Second); return nil }
		if mustPut(t, claiming(m, time.Hour), 5, "k", "", nil); time.Since(began) != 2*time.Second {
			t.Errorf("a write took %s", time.Since(began))
		}
		m.Heads = 0
		if mustClaim(t, claiming(m, time.Hour), 5); m.Heads != 1 {
			t.Errorf("a claim read the fence %d times", m.Heads)
		}
	})
}

// A muteRoot answers no HEAD, and takes a moment to give one up.
type muteRoot struct {
	guard.Store
	givenUp atomic.Int64
}

func (s *muteRoot) Head(ctx context.Context, _ string, _ guard.HeadOptions) (guard.Object, error) {
	<-ctx.Done()
	time.Sleep(time.Second)
	s.givenUp.Add(1)
	return guard.Object{}, ctx.Err()
}

// A write that the object refuses needs no scope fence, and leaves no request behind.
func TestScopeFenceReadingEndsWithTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, root := mems3.New(), &muteRoot{Store: mems3.New()}
		mustPut(t, newGuard(m), 9, "k", "", nil)
		m.Before = func(string, string) error { synctest.Wait(); return nil }
		_, err := guard.New(m, &guard.Options{RootStore: root}).Put(t.Context(), token(t, 5), "k", guard.Bytes(nil), nil)
		if wantRefusal(t, err, guard.ErrStale); root.givenUp.Load() != 1 {
			t.Error("the reading goes on")
		}
	})
}

// The scopes that a worker derives end when its own scope is left. A claim does not concern them.
func TestDerivedScopeEndsWithItsParent(t *testing.T) {
	inEstate(t, func(e *estate) {
		tok, err := guard.NewToken(guard.IssuerID{7}, "many/s3-"+strings.Repeat("0", 32), 1)
		e.is(err, nil)
		put := func(key string) error {
			_, err := claiming(e.store, guard.EveryWrite).Put(e.Context(), tok, key, guard.Bytes(nil), nil)
			return err
		}
		_, err = e.guard(nil).Claim(e.Context(), e.sharedToken(9), nil)
		e.is(err, nil)
		e.is(put("first"), nil)
		e.leave("many")
		e.is(put("second"), guard.ErrStale)
		e.store.Before = failingFence(1, guard.ErrDenied)
		e.is(put("second"), guard.ErrDenied)
	})
}
