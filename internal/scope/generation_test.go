package scope_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
)

// A marked store is a versioned bucket with delete markers at these keys.
type marked struct {
	*watched
	keys []string
}

func (s marked) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if slices.Contains(s.keys, key) {
		return engine.Object{DeleteMarker: true}, engine.ErrNotFound
	}
	return s.watched.Head(ctx, key, o)
}

// nth returns the name of a generation of reports.
func nth(n int) string { return scopename.Nth(reports, n) }

// counted creates the counter of a scope, and returns a record with the last of n numbers that it issues.
func (w *scopeFixture) counted(name string, n int64) *engine.Record {
	w.Helper()
	counter := scope.Counter(front.Unseal(w.local.Store("data")))
	id, _, err := counter.CreateScope(w.Context(), name)
	w.is(err, nil)
	for range n {
		_, err = counter.Issue(w.Context(), name)
		w.is(err, nil)
	}
	return &engine.Record{Issuer: id, Scope: name, Number: n, Sequence: 1}
}

func (w *scopeFixture) mustFind(g *engine.Guard, name string, hasFence bool) scope.Scope {
	w.Helper()
	s, err := scope.Find(w.Context(), g, reports)
	w.is(err, nil)
	w.equal(s.Name, name)
	w.equal(s.Fence != nil, hasFence)
	return s
}

func TestCostOfFindingAGeneration(t *testing.T) {
	withScopeFixture(t, "a later one in use", func(w *scopeFixture) {
		w.plant(planted{"", "left", reports})
		w.plant(planted{nth(2), "owned", reports})
		g := w.process(nil)
		w.mustFind(g, nth(2), true)
		w.equal(requestsOf(g), int64(3)) // two fences and a listing
	})
	withScopeFixture(t, "a damaged first one", func(w *scopeFixture) {
		w.damaged(nth(1))
		g := w.process(nil)
		w.mustFind(g, nth(1), false)
		w.equal(requestsOf(g), int64(2))
	})
	withScopeFixture(t, "none", func(w *scopeFixture) {
		w.mustFind(w.process(func(_ int64, verb, key string) error {
			if verb == "LIST" && key == ".s3fence/scopes/"+scopename.Stem(reports) {
				w.Error("a new URL's later generations are listed")
			}
			return nil
		}), nth(1), false)
	})
}

// A listing has generation 10 before generation 2.
func TestNewestOfTheLeftGenerationsIsFound(t *testing.T) {
	for _, generations := range [][]int{{1, 2, 10}, {2, 10}} {
		withScopeFixture(t, fmt.Sprint(generations), func(w *scopeFixture) {
			for _, n := range generations {
				w.plant(planted{nth(n), "left", reports})
			}
			w.mustFind(w.process(nil), nth(10), true)
		})
	}
}

func TestFindAmongDamagedFences(t *testing.T) {
	withScopeFixture(t, "a later generation's", func(w *scopeFixture) {
		w.plant(planted{"a", "left", reports})
		w.damaged(nth(2))
		w.mustFind(w.process(nil), nth(2), false)
	})
	withScopeFixture(t, "that of a possible rival", func(w *scopeFixture) {
		w.plant(planted{"a", "unclaimed", reports})
		w.damaged("b")
		_, err := scope.Find(w.Context(), w.process(nil), reports)
		w.is(err, engine.ErrCorruptRecord)
	})
}

func TestFindReportsAGenerationThatItCannotRead(t *testing.T) {
	w := newScopeFixture(t)
	w.plant(planted{"", "left", reports})
	w.plant(planted{nth(2), "owned", reports})
	_, err := scope.Find(t.Context(), w.failingFirst("GET "+engine.ScopeFenceKey("", nth(2)), engine.ErrDenied), reports)
	w.is(err, engine.ErrDenied)
}

func TestTracesOfALaterGeneration(t *testing.T) {
	afterTheFirst := func(name string, test func(w *scopeFixture)) {
		withScopeFixture(t, name, func(w *scopeFixture) {
			w.plant(planted{"", "left", reports})
			test(w)
		})
	}
	afterTheFirst("its highest number", func(w *scopeFixture) {
		w.written("reports/a", nth(2), 3)
		highest := w.written("reports/b", nth(2), 7)
		w.written("reports/c", nth(2), 7)
		w.written("reports/d", nth(2), 5)
		w.written("reports/e", nth(1), 9)
		s, err := scope.Use(w.Context(), w.process(nil), reports, dryRun)
		w.refuses(err, lostAt(highest), "reports/b shows")
		w.equal(s.Name, nth(2))
		w.equal(s.Fence == nil, true)
	})
	afterTheFirst("its counter", func(w *scopeFixture) {
		last := w.counted(nth(2), 2)
		w.refuses(w.firstUse(reports, false), lostAt(last), "s3://data/"+engine.ScopeKey("", "counters", nth(2))+" shows")
	})
	afterTheFirst("a counter that has issued nothing is none", func(w *scopeFixture) {
		w.counted(nth(2), 0)
		w.says(w.firstUse(reports, false), engine.ErrIssuerRefuses, "its scope was left")
	})
	afterTheFirst("delete markers", func(w *scopeFixture) {
		fences := []string{engine.ScopeFenceKey("", nth(2)), engine.ScopeFenceKey("", nth(3))}
		for n, fence := range fences {
			g := engine.New(marked{&watched{Store: front.Unseal(w.local.Store("data"))}, fences[:n+1]}, nil)
			s, err := scope.Use(w.Context(), g, reports, dryRun)
			w.refuses(err, lostAt(nil), "s3://data/"+fence+" shows")
			w.equal(s.Name, nth(n+2))
		}
	})
	afterTheFirst("a failure is not taken for no trace", func(w *scopeFixture) {
		w.counted(nth(2), 1)
		for _, request := range []string{"LIST reports/", "LIST .s3fence/counters/", "GET .s3fence/counters/", "HEAD " + engine.ScopeFenceKey("", nth(3))} {
			s := w.mustFind(w.process(nil), nth(1), true)
			w.is(s.FindLost(w.Context(), w.denying(request)), engine.ErrDenied)
		}
	})
	afterTheFirst("the counter of one that has its fence is not read", func(w *scopeFixture) {
		w.plant(planted{nth(2), "left", reports})
		w.counted(nth(2), 1)
		s := w.mustFind(w.process(nil), nth(2), true)
		w.is(s.FindLost(w.Context(), w.denying("GET .s3fence/counters/")), nil)
	})
	afterTheFirst("no rebuild is advised unless all were seen", func(w *scopeFixture) {
		w.ownerList(nth(2))
		_, err := scope.Use(w.Context(), w.denying("LIST .s3fence/counters/"), reports, dryRun)
		w.says(err, engine.ErrIssuerRefuses, "its scope was left")
	})
	afterTheFirst("they hide neither a failure nor a rival", func(w *scopeFixture) {
		w.ownerList(nth(2))
		_, err := scope.Use(w.Context(), w.failingFirst("GET", engine.ErrDenied), reports, dryRun)
		w.is(err, engine.ErrDenied)
		w.plant(planted{"a", "owned", day})
		w.says(withCure(w.firstUse(reports, false)), engine.ErrIssuerRefuses, "only under "+day)
	})
}

func TestLostGenerationIsFoundWhenNoFenceRemains(t *testing.T) {
	w := newScopeFixture(t)
	w.written("reports/a", nth(2), 3)
	g := w.process(nil)
	s := w.mustFind(g, nth(1), false)
	w.is(s.FindLost(t.Context(), g), nil)
	w.equal(s.Name, nth(2))
}

func TestNoLostGenerationIsSought(t *testing.T) {
	for name, prepare := range map[string]func(w *scopeFixture) *engine.Guard{
		"under a root": func(w *scopeFixture) *engine.Guard { return w.underRoot("team") },
		"after a damaged one": func(w *scopeFixture) *engine.Guard {
			w.damaged(nth(1))
			return w.process(nil)
		},
		"after one that was not left": func(w *scopeFixture) *engine.Guard {
			w.plant(planted{"", "unclaimed", reports})
			return w.process(nil)
		},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			g := prepare(w)
			s, err := scope.Find(w.Context(), g, reports)
			w.is(err, nil)
			before := requestsOf(g)
			w.is(s.FindLost(w.Context(), g), nil)
			w.equal(requestsOf(g), before)
		})
	}
}

func TestWorkOnManyScopesEndsEarly(t *testing.T) {
	items := make([]int, 1000)
	withScopeFixture(t, "at an error", func(w *scopeFixture) {
		var calls atomic.Int64
		w.is(scope.Each(w.Context(), items, func(context.Context, int) error {
			calls.Add(1)
			return io.EOF
		}), io.EOF)
		w.equal(calls.Load() < 100, true)
	})
	withScopeFixture(t, "with its context", func(w *scopeFixture) {
		ctx, cancel := context.WithCancel(w.Context())
		cancel()
		w.is(scope.Each(ctx, items, func(context.Context, int) error { return nil }), context.Canceled)
	})
}

// The refusal of the first use must not blame another scope for the record.
func TestFirstUseNamesALaterGenerationThatLostEveryFence(t *testing.T) {
	withScopeFixture(t, "only a record remains", func(w *scopeFixture) {
		record := w.written("reports/a", nth(2), 3)
		s, err := scope.Use(w.Context(), w.process(nil), reports, dryRun)
		w.refuses(err, lostAt(record), "reports/a shows")
		w.equal(s.Name, nth(2))
	})
}
