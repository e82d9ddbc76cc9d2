package scope_test

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

func TestInitOfASharedScopeCanBeRepeated(t *testing.T) {
	inEachSharedKind(t, func(f *sharedFixture) {
		first := f.made
		f.work()
		f.is(f.init(f.setup()), nil)
		if !first.Created || f.made.Created || f.made.Converted || f.made.Issuer != first.Issuer || !slices.Equal(f.made.Owns, f.owns) {
			f.Errorf("first %+v, and then %+v", first, f.made)
		}
		if _, items := f.ownKeys("items/"); (len(items) > 0) != (f.counters != "") {
			f.Errorf("the bucket has the items %q", items)
		}
		if st := f.admin().shows(inData, first.Name)[0]; !st.ForWorkers() || st.Unconverted() {
			f.Errorf("the status is %+v", st)
		}
		f.is(f.init(scope.Setup{Name: f.given, Owns: f.owns}), engine.ErrForWorkers)
	})
}

func TestInitFindsTheCounterOfAURLInItsBucket(t *testing.T) {
	inFixture(t, func(base *fixture) {
		f := &sharedFixture{fixture: base, sharedKind: sharedKinds["URL in its bucket"]}
		f.is(f.init(f.setup()), nil)
		f.counters = ""
		if f.is(f.init(f.setup()), nil); f.made.Created || f.made.Counters != "s3://data" {
			t.Errorf("%+v", f.made)
		}
		workers, err := scope.NewWorkers(f.Context(), f.site(), f.given)
		f.is(err, nil)
		shared, err := workers.Open(f.Context())
		f.is(err, nil)
		if tok, err := shared.Issue(f.Context()); err != nil || tok.Issuer() != f.made.Issuer {
			t.Errorf("%v, %v", tok, err)
		}
	})
}

func TestNamedSharedScopeGainsAPrefixOnlyIfAllAreListed(t *testing.T) {
	inFixture(t, func(base *fixture) {
		f := &sharedFixture{fixture: base, sharedKind: sharedKinds["name in a table"]}
		f.is(f.init(scope.Setup{Name: f.given, Workers: true}), usage.Err)
		f.is(f.init(f.setup()), nil)
		f.owns = []string{"s3://more/out/"}
		f.is(f.init(f.setup()), engine.ErrScopeMismatch)
		f.owns = append(f.owns, twoBuckets...) // the order does not move the fence
		f.is(f.init(f.setup()), nil)
		f.work()

		f.is(f.init(scope.Setup{Name: f.given}), nil)
		if m := f.made; !m.Workers || m.Created || m.Home != "s3://data/" || len(m.Owns) != 3 {
			t.Errorf("the check found %+v", m)
		}
	})
}

func TestDryRunOfInitWritesNothing(t *testing.T) {
	for _, kind := range sharedKinds {
		inFixture(t, func(base *fixture) {
			f := &sharedFixture{fixture: base, sharedKind: kind}
			s := f.setup()
			s.DryRun = true
			f.is(f.init(s), nil)
			_, _, err := f.Issuer.Peek(f.Context(), f.made.Name)
			f.is(err, engine.ErrIssuerRefuses)
			if _, keys := f.ownKeys(""); len(keys) > 0 || !f.made.Created {
				t.Errorf("%+v has written %q", f.made, keys)
			}
		})
	}
}

func TestRepairOfASharedScope(t *testing.T) {
	t.Run("lost fence", func(t *testing.T) {
		inEachSharedKind(t, func(f *sharedFixture) {
			older := f.work()
			f.lose("scopes/")
			f.admin().shows(inData, f.made.Name+" fence-lost")
			f.is(f.init(f.setup()), engine.ErrFenceLost)
			if f.named() {
				r, err := f.admin().PlanRepair(f.Context(), f.made.Name, scanData)
				if f.is(err, scope.ErrNoPrefixes); !r.Workers {
					f.Errorf("the plan is %+v", r)
				}
			}
			f.recovers(f.admin().repair(f.made.Name, scope.RepairOptions{Owns: f.owns}), older)
		})
	})
	t.Run("lost fence before the first token", func(t *testing.T) {
		inEachSharedKind(t, func(f *sharedFixture) {
			if f.counters == "" && !f.named() { // its init can be repeated
				f.lose("scopes/")
				f.is(f.init(f.setup()), nil)
				return
			}
			older, err := engine.NewToken(f.made.Issuer, f.made.Name, 1)
			f.is(err, nil)
			f.lose("scopes/")
			f.admin().shows(inData, f.made.Name+" fence-lost")
			f.recovers(f.admin().repair(f.made.Name, scope.RepairOptions{Owns: f.owns}), older)
		})
	})
	t.Run("lost fence and counter, but not the items", func(t *testing.T) {
		inEachSharedKind(t, func(f *sharedFixture) {
			older := f.work()
			f.lose("scopes/")
			f.lose("counters/")
			f.recovers(f.admin().repair(f.made.Name, scope.RepairOptions{Owns: f.owns}), older)
		})
	})
	t.Run("all lost", func(t *testing.T) {
		inEachSharedKind(t, func(f *sharedFixture) {
			older := f.work()
			f.lose("scopes/")
			f.loseIssuer()
			if f.named() {
				_, err := f.admin().PlanRepair(f.Context(), f.made.Name, scanData)
				f.is(err, scope.ErrUnknownKind)
			}
			f.recovers(f.admin().repair(f.made.Name, scope.RepairOptions{Owns: f.owns, Shared: true}), older)
		})
	})
	t.Run("lost issuer, among all scopes", func(t *testing.T) {
		inEachSharedKind(t, func(f *sharedFixture) {
			older := f.work()
			f.admin().repairs(scanData, nil, f.made.Name+" stays")
			f.loseIssuer()
			f.admin().shows(inData, f.made.Name+" issuer-refuses")
			plans, err := f.admin().PlanRepairs(f.Context(), scanData)
			f.is(err, nil)
			f.is(plans[0].Apply(f.Context()), nil)
			f.recovers(plans[0], older)
			f.admin().repairs(scanData, nil, f.made.Name+" stays")
		})
	})
}

func TestLeaveASharedScope(t *testing.T) {
	for name, lost := range map[string]string{"intact": "nothing", "lost fence": "scopes/", "lost counter": "counters/"} {
		t.Run(name, func(t *testing.T) {
			inEachSharedKind(t, func(f *sharedFixture) {
				older := f.work()
				g, _, prefix := f.join(f.owns[len(f.owns)-1])
				f.lose(lost)
				if f.named() {
					_, err := f.admin().Leave(f.Context(), f.made.Name, "s3://data/typo/", scope.LeaveOptions{})
					f.is(err, engine.ErrScopeMismatch)
				}
				d, err := f.admin().Leave(f.Context(), f.made.Name, f.owns[0], scope.LeaveOptions{})
				if f.is(err, nil); d.Items.Removed < int64(len(f.owns)) || len(d.Items.Kept) > 0 {
					f.Errorf("the departure is %+v", d)
				}
				if _, items := f.ownKeys("items/"); len(items) > 0 {
					f.Errorf("the items %q remain", items)
				}
				if _, err = g.Put(f.Context(), older, prefix+"gone", engine.Bytes(nil), nil); engine.ReasonOf(err) == "" {
					f.Errorf("a write after leaving: %v", err)
				}
			})
		})
	}
}

func TestLeaveWithAnotherIssuerKeepsTheItems(t *testing.T) {
	inFixture(t, func(base *fixture) {
		f := &sharedFixture{fixture: base, sharedKind: sharedKinds["name in a bucket"]}
		f.is(f.init(f.setup()), nil)
		f.work()
		for _, counters := range []string{"s3://wrong", "s3://data"} {
			f.counters = counters
			d, err := f.admin().Leave(f.Context(), f.given, f.owns[0], scope.LeaveOptions{})
			_, items := f.ownKeys("items/")
			if wrong := counters == "s3://wrong"; err != nil || (len(items) > 0) != wrong || (len(d.Items.Kept) > 0) != wrong {
				t.Errorf("with %s: %+v, %v, and %q remain", counters, d, err, items)
			}
		}
	})
}

func TestLeaveAllEndsSharedScopes(t *testing.T) {
	for _, kind := range sharedKinds {
		inFixture(t, func(base *fixture) {
			f := &sharedFixture{fixture: base, sharedKind: kind}
			if f.named() {
				f.owns = []string{"s3://data/in/", "s3://data/out/"}
			}
			f.is(f.init(f.setup()), nil)
			f.work()
			d, err := scope.LeaveAll(f.Context(), f.site(), "s3://data/", scope.LeaveAllOptions{Confirm: func(context.Context, scope.Departures) error { return nil }})
			if err != nil || len(d.Ended) != 1 || d.Items.Removed < int64(len(f.owns)) || len(d.Items.Kept) > 0 {
				t.Errorf("%+v: %+v, %v", kind, d, err)
			}
		})
	}
}

// lostPuts is a store that receives each write of an object, but neither applies it nor responds.
type lostPuts struct{ engine.Store }

func (s lostPuts) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if engine.IsOwn(key) {
		return s.Store.Put(ctx, key, req)
	}
	req.Condition = engine.IfAbsent()
	_, _ = s.Store.Put(ctx, "lost/"+rand.Text(), req) // this only reads the body
	return engine.PutResult{}, context.DeadlineExceeded
}

func TestBlockedUntilFindsEverySharedScope(t *testing.T) {
	inEachSharedKind(t, func(f *sharedFixture) {
		f.work()
		url := f.owns[len(f.owns)-1]
		reader, _, prefix := f.join(url)
		blocked := func(key string) bool {
			info, err := reader.Stat(f.Context(), prefix+key)
			if !errors.Is(err, engine.ErrNotFound) {
				f.is(err, nil)
			}
			return !scope.BlockedUntil(f.Context(), f.site(), info).IsZero()
		}
		for _, key := range []string{"kept", "deep/new"} {
			before := blocked(key)
			f.wrap = func(s engine.Store) engine.Store { return lostPuts{s} }
			g, shared, _ := f.join(url)
			f.wrap = nil
			tok, err := shared.Issue(f.Context())
			f.is(err, nil)
			ctx, cancel := context.WithTimeout(f.Context(), 5*time.Second)
			_, err = g.Put(ctx, tok, prefix+key, engine.Bytes([]byte("lost")), nil)
			cancel()
			if err == nil || before || !blocked(key) {
				f.Errorf("%s: blocked before: %t, after %v: %t", key, before, err, blocked(key))
			}
		}
	})
}
