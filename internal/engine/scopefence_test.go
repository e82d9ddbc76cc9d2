package engine_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestScopeFenceKey(t *testing.T) {
	for _, tt := range []struct{ root, scope, want string }{
		{"", "nightly", ".s3fence/scopes/nightly.json"},
		{"team/a", "nightly/report", "team/a/.s3fence/scopes/nightly/report.json"},
		{"team/a/", "x", "team/a/.s3fence/scopes/x.json"},
		{"", "a//b", ".s3fence/scopes/a/%/b.json"},
		{"", "/a", ".s3fence/scopes/%/a.json"},
		{"", "a/../b", ".s3fence/scopes/a/%2E2E/b.json"},
		{"", "./a", ".s3fence/scopes/%2E/a.json"},
		{"", "a/..", ".s3fence/scopes/a/...json"},
		{"", "a/", ".s3fence/scopes/a/.json"},
	} {
		if got := engine.ScopeFenceKey(tt.root, tt.scope); got != tt.want {
			t.Errorf("%q %q: %q, want %q", tt.root, tt.scope, got, tt.want)
		}
	}
}

// The fence of a shared scope is read at most once a second, by however many writers.
func TestScopeFenceReadings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		g := newGuard(m)
		mustPut(t, g, 5, "first", "", nil)
		var reads atomic.Int64
		scopeOf(m).root.Before = func(string, string) error {
			reads.Add(1)
			time.Sleep(10 * time.Millisecond)
			return nil
		}
		for burst, after := range []time.Duration{0, time.Second, 0} {
			time.Sleep(after)
			var wg sync.WaitGroup
			for i := range 50 {
				wg.Go(func() {
					if err := tryPut(t, g, 5, fmt.Sprint(burst, "/", i), "", nil); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}
		if reads.Load() != 1 {
			t.Errorf("%d reads", reads.Load())
		}
	})
}

// Only the guard writes under .s3fence/.
func TestOwnKeys(t *testing.T) {
	m := mems3.New()
	m.Overwrite(".s3fence/x", "theirs", nil)
	m.Before = func(op, key string) error {
		t.Errorf("%s %s", op, key)
		return nil
	}
	g := newGuard(m)
	for _, key := range []string{".s3fence/x", ".s3fence/", "team/.s3fence/scopes/" + testScope + ".json"} {
		for name, write := range map[string]func() (engine.Result, error){
			"put": func() (engine.Result, error) { return g.Put(t.Context(), token(t, 5), key, engine.Bytes(nil), nil) },
			"dry run": func() (engine.Result, error) {
				return g.Put(t.Context(), token(t, 5), key, engine.Bytes(nil), &engine.PutOptions{DryRun: true})
			},
			"stream": func() (engine.Result, error) {
				return g.PutStream(t.Context(), token(t, 5), key, strings.NewReader("x"), nil)
			},
			"delete": func() (engine.Result, error) {
				return g.Delete(t.Context(), token(t, 5), key, &engine.DeleteOptions{Absent: true})
			},
			"adopt": func() (engine.Result, error) { return g.Adopt(t.Context(), token(t, 5), key, nil) },
		} {
			if _, err := write(); !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "reserved for s3fence") {
				t.Errorf("%s %s: %v", name, key, err)
			}
		}
	}
	m.Before = nil
	mustPut(t, g, 5, "x.s3fence/x", "five", nil)
}

// A stream can take any time to arrive. A short one is written like any other body, under the
// scope fence at that time.
func TestRepairWhileAStreamIsRead(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		slow := io.MultiReader(strings.NewReader("x"), callingReader(func() {
			e.is(e.repair(48), nil)
			time.Sleep(3 * time.Second)
		}))
		_, err := e.g.PutStream(e.Context(), e.token(47), outputKey, slow, nil)
		e.deeplyEqual(wantRefusal(e.T, err, engine.ErrStale).Claim, floorRecord(jobIssuerID, 48))
		e.holds(outputKey, noObject)
	})
}

// failingFence answers the first n requests for the guard's own objects with err.
func failingFence(n int64, err error) func(string, string) error {
	var seen atomic.Int64
	return func(_, key string) error {
		if engine.IsOwn(key) && seen.Add(1) <= n {
			return err
		}
		return nil
	}
}

// Once a scope is known to be exclusive, reading its fence takes one request.
func TestClaimedOfAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		for _, want := range []int64{2, 1} {
			_, err := g.Claimed(e.Context(), "job")
			if n := e.onFence.Swap(0); n != want || err != nil {
				e.Errorf("%d requests, want %d: %v", n, want, err)
			}
		}
		e.store.Before = failingFence(1, engine.ErrDenied)
		_, err := g.Claimed(e.Context(), "job")
		e.is(err, engine.ErrDenied)
	})
}

func TestOnlyTheFenceMakesAnOwnerStale(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx := e.Context()
		e.copied("out/staged", 5000, 1)
		e.copied("out/twin", 100, 9)
		for name, write := range map[string]func(*engine.Guard) (engine.Result, error){
			"put": func(g *engine.Guard) (engine.Result, error) {
				return g.Put(ctx, e.token(100), "out/staged", engine.Bytes(nil), nil)
			},
			"dry run": func(g *engine.Guard) (engine.Result, error) {
				return g.Put(ctx, e.token(100), "out/staged", engine.Bytes(nil), &engine.PutOptions{DryRun: true})
			},
			"delete": func(g *engine.Guard) (engine.Result, error) { return g.Delete(ctx, e.token(100), "out/staged", nil) },
		} {
			g := e.guard(nil)
			if _, err := write(g); engine.ReasonOf(err) != engine.ErrFenceLost || !strings.Contains(err.Error(), "copied") {
				t.Errorf("%s: %v", name, err)
			}
			// Its fence may have been restored, so this owner stops.
			if _, err := g.Put(ctx, e.token(100), "out/next", engine.Bytes(nil), nil); engine.ReasonOf(err) != engine.ErrFenceLost {
				t.Errorf("after the %s: %v", name, err)
			}
		}
		old := e.guard(nil)
		if _, err := old.Put(ctx, e.token(100), "out/twin", engine.Bytes(nil), nil); engine.ReasonOf(err) != engine.ErrReplayed {
			t.Errorf("a higher sequence of the same number: %v", err)
		}

		// The old owner has not noticed the claim yet.
		_, err := e.guard(nil).Put(ctx, e.token(101), "out/new", engine.Bytes(nil), nil)
		e.is(err, nil)
		if _, err := old.Put(ctx, e.token(100), "out/new", engine.Bytes(nil), nil); engine.ReasonOf(err) != engine.ErrStale {
			t.Errorf("after a newer owner's write: %v", err)
		}
	})
}

func TestRepeatedWriteIsRecognisedInAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx, old := e.Context(), e.token(1)
		put := func(id byte, body string) (engine.Result, error) {
			return e.guard(nil).Put(ctx, old, "out/a", engine.Bytes([]byte(body)), &engine.PutOptions{WriteID: engine.WriteID{id}})
		}
		remove := func(key string, id byte) (engine.Result, error) {
			return e.guard(nil).Delete(ctx, old, key, &engine.DeleteOptions{WriteID: engine.WriteID{id}, Sequence: 2})
		}
		again := func(res engine.Result, err error) {
			t.Helper()
			if err != nil || res.Outcome != engine.AlreadyApplied {
				t.Errorf("got %q, %v", res.Outcome, err)
			}
		}
		_, err := put(1, "one")
		e.is(err, nil)
		e.copied("out/b", 1, 1)
		_, err = remove("out/b", 2)
		e.is(err, nil)
		again(remove("out/b", 2))
		_, err = remove("out/b", 0)
		e.is(err, engine.ErrNotFound)

		_, err = e.guard(nil).Claim(ctx, e.token(2), nil)
		e.is(err, nil)
		again(put(1, "one"))
		_, err = remove("out/b", 2) // nothing shows that this write has deleted it
		e.is(err, engine.ErrStale)
		_, err = put(1, "other bytes")
		e.is(err, engine.ErrStale)
		_, err = put(3, "one")
		e.is(err, engine.ErrStale)
		_, err = remove("out/a", 2)
		e.is(err, engine.ErrStale)
	})
}

func TestALostFenceIsNoFreshStart(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx, g := e.Context(), e.guard(&engine.Options{Owner: engine.Owner{User: "ci"}})
		for scope, owns := range map[string][]string{"site": {"s3://mem/site/"}, "listed": {"s3://mem/listed/"}} {
			_, err := g.MakeNumbered(ctx, scope, owns...)
			e.is(err, nil)
			tok, _, err := g.ClaimNumber(ctx, scope, engine.Number{Run: 99, Attempt: 1}, nil)
			e.is(err, nil)
			_, err = g.Put(ctx, tok, scope+"/index.html", engine.Bytes(nil), nil)
			e.is(err, nil)
			e.is(g.Release(ctx), nil)
			e.is(e.store.Delete(ctx, engine.ScopeFenceKey("", scope)), nil)
			if scope == "site" { // only its object is left
				e.is(e.store.Delete(ctx, engine.ScopeKey("", "claims", scope)), nil)
			}
			if _, err = e.guard(nil).MakeNumbered(ctx, scope, owns...); engine.ReasonOf(err) != engine.ErrFenceLost || !strings.Contains(err.Error(), "99.1") {
				t.Errorf("%s: %v", scope, err)
			}
		}
	})
}

func TestADeleteMarkerIsATrace(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.Versioning = engine.VersioningOn
		o := engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/other"}}
		_, err := e.guard(nil).MakeExclusive(e.Context(), "other", o)
		e.is(err, nil)
		e.is(e.store.Delete(e.Context(), engine.ScopeFenceKey("", "other")), nil)
		_, err = e.guard(nil).MakeExclusive(e.Context(), "other", o)
		e.is(err, engine.ErrFenceLost)
	})
}
