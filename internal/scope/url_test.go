package scope_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/issuer"
)

const reports = "s3://data/reports/"

func TestFirstAndSecondUse(t *testing.T) {
	for _, url := range []string{"s3://data/reports", "s3://data/t/date=2026-12-26/", "s3://data/отчёты/", "s3://data/" + strings.Repeat("900-bytes/", 90)} {
		inWorld(t, url[:17], func(w *world) {
			w.plain(strings.TrimSuffix(url[len("s3://data/"):], "/") + "/existing")
			if s, err := scope.Use(w.Context(), w.process(nil), url, scope.UseOptions{DryRun: true}); err != nil || s.Fence != nil || w.keys(".s3fence/") != nil {
				w.Fatalf("a dry run: %+v, %v", s, err)
			}
			first := w.mustOwn(url, 0)
			g := w.process(nil)
			second, err := scope.Use(w.Context(), g, strings.TrimSuffix(url, "/")+"/", scope.UseOptions{})
			if n := g.Store().(*watched).requests.Load(); err != nil || !first.Created || second.Created || first.Name != second.Name || n != 1 {
				w.Errorf("first %+v, then %+v, %v with %d requests", first, second, err, n)
			}
		})
	}
}

func TestBadURLsCreateNothing(t *testing.T) {
	w := newWorld(t)
	w.plain("report.csv")
	for url, words := range map[string]string{
		"s3://data":            "whole bucket",
		"s3://data/":           "whole bucket",
		"s3://data//":          "a part that is empty",
		"s3://data/a//b":       "a part that is empty",
		"s3://data/a/../b":     "a part that is empty",
		"s3://data/logs/*":     "no wildcards",
		"s3://data/logs\r":     "invisible",
		"s3://data/.s3fence/x": "reserved",
		"s3://data/report.csv": "is an object",
		"s3:///reports":        "no bucket",
		"gs://data/reports":    "is not s3://",
	} {
		_, err := scope.Use(t.Context(), w.process(nil), url, scope.UseOptions{})
		w.says(err, guard.ErrInvalid, words)
	}
	_, err := scope.Use(t.Context(), guard.New(w.local.Store("data"), &guard.Options{Root: "team"}), reports, scope.UseOptions{})
	w.says(err, guard.ErrInvalid, "s3fence init --scope NAME --exclusive "+reports)
	if keys := w.keys(""); len(keys) != 1 {
		t.Errorf("the bucket has %q", keys)
	}
	w.mustOwn("s3://data/", 100) // a site is a whole bucket
}

// MinIO refuses to list a prefix with an empty part, which would hide the cure.
func TestEmptyPartReachesNoStore(t *testing.T) {
	w := newWorld(t)
	g := w.process(func(_ int64, _, key string) error {
		if strings.Contains(key, "//") {
			return errors.New("unsupported characters")
		}
		return nil
	})
	for _, url := range []string{"s3://data//", "s3://data//a", "s3://data/a//b"} {
		_, err := scope.Use(t.Context(), g, url, scope.UseOptions{})
		w.says(err, guard.ErrInvalid, "a part that is empty")
	}
}

func TestURLFindsANamedScope(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"nightly/report", "s3fence/other", "flat"} {
		url := "s3://data/" + name + "/"
		_, err := issuer.InitExclusive(t.Context(), w.process(nil), w.local, name, issuer.ExclusiveOptions{Owns: []string{url, "s3://data/more/" + name}})
		w.is(err, nil)
		if s, err := scope.Use(t.Context(), w.process(nil), url, scope.UseOptions{}); err != nil || s.Name != name || s.Created {
			t.Errorf("%s: %+v, %v", url, s, err)
		}
		_, err = scope.Find(t.Context(), w.process(nil), url+"part")
		w.says(err, guard.ErrScopeMismatch, "overlaps "+url+", which exclusive scope "+name+" owns")
	}
}

func TestOverlapsAreRefused(t *testing.T) {
	w := newWorld(t)
	deep := "s3://data/" + strings.Repeat("deep/", 30)
	for _, owned := range []string{"s3://data/a/b/", deep + "a/b/"} {
		w.mustOwn(owned, 0)
		above := strings.TrimSuffix(owned, "b/")
		for _, url := range []string{above, owned + "c/d/"} {
			_, _, err := w.own(w.process(nil), url, 0)
			w.says(err, guard.ErrScopeMismatch, "overlaps "+owned)
			_, err = issuer.InitExclusive(t.Context(), w.process(nil), w.local, "named", issuer.ExclusiveOptions{Owns: []string{url}})
			w.says(err, guard.ErrScopeMismatch, "overlaps "+owned)
		}
		w.mustOwn(above+"b2/", 0)
	}
	_, err := w.process(nil).MakeNumbered(t.Context(), scopename.Of(reports), "s3://data/elsewhere/") // nobody would find it there
	w.is(err, guard.ErrInvalid)
}

func TestTracesRefuseAFirstUse(t *testing.T) {
	const fences, owners, counters = ".s3fence/scopes/", ".s3fence/claims/", ".s3fence/counters/"
	for name, tt := range map[string]struct {
		was   string
		lose  []string
		want  error
		words string
	}{
		"its counter":           {reports, []string{fences, owners, "reports/"}, guard.ErrFenceLost, "its counter shows"},
		"its owners":            {reports, []string{fences, counters, "reports/"}, guard.ErrFenceLost, owners},
		"its objects":           {reports, []string{".s3fence/"}, guard.ErrFenceLost, "reports/out shows"},
		"a descendant's owners": {reports + "day/", []string{fences, "reports/"}, guard.ErrFenceLost, "may own a part of it"},
		"an ancestor's owners":  {"s3://data/", []string{fences}, guard.ErrFenceLost, "may own a part of it"},
		"a descendant's object": {reports + "day/", []string{".s3fence/"}, guard.ErrScopeMismatch, "written in scope " + reports + "day/"},
	} {
		inWorld(t, name, func(w *world) {
			for i := range 70 { // more than are read
				w.plain(fmt.Sprint("reports/existing", i))
			}
			time.Sleep(time.Hour)
			w.mustOwn(tt.was, map[bool]int64{true: 7}[tt.was == "s3://data/"])
			w.lose(tt.lose...)
			before := w.keys("")
			for _, run := range []int64{0, 100} {
				_, _, err := w.own(w.process(nil), reports, run)
				w.says(err, tt.want, tt.words)
			}
			if !slices.Equal(w.keys(""), before) {
				w.Errorf("the bucket has changed: %q", w.keys(".s3fence/"))
			}
		})
	}
	inWorld(t, "a named scope's owners", func(w *world) {
		w.plain(owners + "nightly/report.json")
		_, _, err := w.own(w.process(nil), reports, 0)
		w.says(err, guard.ErrFenceLost, "scope nightly/report may own")
	})
	inWorld(t, "another name of the bucket", func(w *world) {
		w.plain(guard.ScopeFenceKey("", scopename.Of("s3://alias/reports/")))
		_, _, err := w.own(w.process(nil), reports, 0)
		w.says(err, guard.ErrScopeMismatch, "under the name alias")
	})
	inWorld(t, "left", func(w *world) {
		s := w.mustOwn(reports, 0)
		_, err := w.process(nil).Leave(w.Context(), s.Home, s.Name, s.Fence.Issuer)
		w.is(err, nil)
		w.lose("reports/")
		_, _, err = w.own(w.process(nil), reports, 0)
		w.says(err, guard.ErrIssuerRefuses, "was left")
		w.mustOwn(reports+"part/", 0)
		w.mustOwn(reports+"part/", 0)
	})
}

// A denial is never taken for "no trace", and whoever comes after a denied or killed use finishes it.
func TestFirstUseFailsAtEachRequest(t *testing.T) {
	for _, mode := range []string{"denied", "killed"} {
		for _, run := range []int64{0, 100} {
			inWorld(t, fmt.Sprint(mode, run), func(w *world) {
				for at := int64(1); ; at++ {
					url := fmt.Sprintf("s3://data/%d/", at)
					g := w.process(func(n int64, _, _ string) error {
						if n == at || n > at && mode == "killed" {
							return guard.ErrDenied
						}
						return nil
					})
					_, old, err := w.own(g, url, run)
					if g.Store().(*watched).requests.Load() < at {
						if w.is(err, nil); at < 20 {
							w.Errorf("a first use made only %d requests", at)
						}
						return
					}
					if err != nil {
						w.is(err, guard.ErrDenied)
					}
					c, err := scope.Counter(w.local.Store("data")).Reconcile(w.Context(), scopename.Of(url), issuer.ReconcileOptions{DryRun: true})
					if err == nil && c.After.Home == "" {
						w.Fatalf("request %d: the counter is a shared scope's", at)
					}
					_, tok, err := w.own(w.process(nil), url, run*2)
					if err != nil || tok.Home() == "" || tok.Number() <= old.Number() {
						w.Fatalf("request %d: the next owner has %v after %v: %v", at, tok, old, err)
					}
				}
			})
		}
	}
}

func TestFiveFirstUsesAtOnce(t *testing.T) {
	inWorld(t, "one URL", func(w *world) {
		for round := range 10 {
			var scopes [5]scope.Scope
			var all sync.WaitGroup
			for i := range scopes {
				all.Go(func() {
					// In fake time, the pauses decide the order of the requests.
					g := w.process(func(n int64, _, _ string) error {
						time.Sleep(time.Duration((int(n)*(i+1)+round*i)%(round+2)) * time.Millisecond)
						return nil
					})
					var err error
					if scopes[i], _, err = w.own(g, fmt.Sprintf("s3://data/%d/", round), 0); err != nil && !errors.Is(err, guard.ErrStale) {
						w.Errorf("round %d: %v", round, err)
					}
				})
			}
			all.Wait()
			for _, s := range scopes {
				if s.Fence == nil || s.Fence.Issuer != scopes[0].Fence.Issuer {
					w.Fatalf("round %d: %+v and %+v", round, s, scopes[0])
				}
			}
		}
	})
}

// One first use is paused at each of its requests, while an overlapping one runs to its end.
func TestOverlappingFirstUsesNeverBothWrite(t *testing.T) {
	inWorld(t, "paused", func(w *world) {
		for at := int64(1); ; at++ {
			for i, pair := range [][2]string{{"a/", "a/b/"}, {"a/b/", "a/"}} {
				top := fmt.Sprintf("s3://data/%d-%d/", at, i)
				second := errors.New("it never ran")
				g := w.process(func(n int64, _, _ string) error {
					if n == at {
						_, _, second = w.own(w.process(nil), top+pair[1], 0)
					}
					return nil
				})
				_, _, first := w.own(g, top+pair[0], 0)
				if g.Store().(*watched).requests.Load() < at {
					return
				}
				_, _, again := w.own(w.process(nil), top+pair[0], 0)
				if second == nil && (first == nil || again == nil) {
					w.Fatalf("paused at request %d, both have written", at)
				}
				if second == nil { // a fence at 0 never stops a claimed scope
					w.mustOwn(top+pair[1], 0)
				}
			}
		}
	})
	inWorld(t, "both refused", func(w *world) {
		inner := reports + "day/"
		var once sync.Once
		_, err := scope.Use(w.Context(), w.process(func(_ int64, verb, key string) error {
			if verb == "PUT" && strings.HasPrefix(key, ".s3fence/scopes/") {
				once.Do(func() {
					_, err := scope.Use(w.Context(), w.process(nil), inner, scope.UseOptions{})
					w.is(err, nil)
				})
			}
			return nil
		}), reports, scope.UseOptions{})
		w.is(err, guard.ErrScopeMismatch)
		_, _, err = w.own(w.process(nil), reports, 0)
		w.says(withWayOut(err), guard.ErrScopeMismatch, "s3fence leave -r "+reports)

		// A caller that has the name, and so looks for nothing, is refused at its claim.
		g := w.process(nil)
		tok, err := g.Issue(w.Context(), scope.Counter(g.Store()), scopename.Of(inner))
		w.is(err, nil)
		_, err = g.Claim(w.Context(), tok, nil)
		w.is(err, guard.ErrScopeMismatch)

		_, err = g.Leave(w.Context(), tok.Home(), tok.Scope(), tok.Issuer())
		w.is(err, nil)
		w.mustOwn(reports, 0)
	})
}

func TestUnprovenStoreGetsNothing(t *testing.T) {
	w := newWorld(t)
	g := guard.New(w.local.Store("data"), &guard.Options{Profile: func(context.Context) (guard.Profile, error) {
		return guard.Profile{}, &guard.Refusal{Reason: guard.ErrStoreUnsafe}
	}})
	_, err := scope.Use(t.Context(), g, reports, scope.UseOptions{})
	w.is(err, guard.ErrStoreUnsafe)
	_, err = scope.Use(t.Context(), g, reports, scope.UseOptions{Prove: func(context.Context) error { return guard.ErrDenied }})
	if w.is(err, guard.ErrDenied); w.keys("") != nil {
		t.Errorf("the bucket has %q", w.keys(""))
	}
}

// beside gives the bucket the objects of n more daily scopes. A first use that read one would fail.
func (w *world) beside(from, n int) {
	for day := from; day < from+n; day++ {
		for _, folder := range []string{"scopes", "claims", "counters"} {
			w.plain(guard.ScopeKey("", folder, scopename.Of(fmt.Sprintf("%sdate=%d/", reports, day))))
		}
	}
}

// cost returns the requests of a first use with its first write, and the entries that it listed.
func (w *world) cost(day string) [2]int64 {
	g := w.process(nil)
	_, _, err := w.own(g, reports+day, 0)
	w.is(err, nil)
	s := g.Store().(*watched)
	return [2]int64{s.requests.Load(), s.listed.Load()}
}

// The fake clock keeps the owner's periodic readings of the fence out of the count.
func TestFirstUseCostsTheSameBesideManyScopes(t *testing.T) {
	inWorld(t, "10 and 100", func(w *world) {
		w.beside(0, 10)
		few := w.cost("date=a")
		w.beside(10, 90)
		if many := w.cost("date=b"); many != few {
			w.Errorf("requests and listed entries: %v beside 10 scopes, %v beside 100", few, many)
		}
		w.Log("requests and listed entries:", few)
	})
}

func BenchmarkFirstUse(b *testing.B) {
	for _, n := range []int{10, 10_000} {
		b.Run(fmt.Sprint("beside=", n), func(b *testing.B) {
			w := newWorld(b)
			w.beside(0, n)
			var cost [2]int64
			for day := 0; b.Loop(); day++ {
				cost = w.cost(fmt.Sprint("new=", day))
			}
			b.ReportMetric(float64(cost[0]), "requests/op")
			b.ReportMetric(float64(cost[1]), "listed/op")
		})
	}
}
