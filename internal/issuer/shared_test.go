package issuer_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

const out, in, wholeTwo = "s3://one-bucket/out/", "s3://one-bucket/in/", "s3://two-bucket/"

// withEachScope runs f with each issuer, for a named scope and for a URL's. scope is its name, and asked what a program passes to Issue.
func withEachScope(t *testing.T, f func(w *world, scope, asked string)) {
	t.Helper()
	t.Run("named", func(t *testing.T) { withEachIssuer(t, func(w *world) { f(w, "uploads", "uploads") }) })
	t.Run("URL", func(t *testing.T) { withEachIssuer(t, func(w *world) { f(w, scopename.Of(out), out) }) })
}

// ordersWrites checks that a delete keeps its number at a key of the scope.
func (w *world) ordersWrites(asked, bucket, key string) {
	w.Helper()
	first, second, third := w.issue(asked), w.issue(asked), w.issue(asked)
	w.puts(first, bucket, key, nil)
	w.deletes(third, bucket, key)
	w.puts(second, bucket, key, engine.ErrStale)
}

func TestInitSharedCreatesAScopeOnce(t *testing.T) {
	withEachScope(t, func(w *world, scope, asked string) {
		dry := w.options(out)
		dry.DryRun = true
		w.changesNothing(func() {
			if plan, err := w.init(scope, dry); err != nil || !plan.Created {
				w.Errorf("the dry run: %+v, %v", plan, err)
			}
		})

		made, err := w.init(scope, issuer.SharedOptions{Owns: []string{out}}) // nobody needs to be asked
		if err != nil || !made.Created || made.Converted || made.Fence.Number != 1 || !made.Fence.Quiet.IsZero() {
			w.Fatalf("%+v, %v", made, err)
		}
		w.ordersWrites(asked, one, "out/k")
		w.puts(w.issue(asked), one, "outside", engine.ErrScopeMismatch)

		w.changesNothing(func() {
			if again := w.mustInit(scope, out); again.Created || again.Converted || again.Fence.Issuer != made.Fence.Issuer {
				w.Errorf("repeated: %+v", again)
			}
		})
		if tok := w.issue(asked); tok.Number() != 5 {
			w.Errorf("the next token is %d", tok.Number())
		}
	})
}

func TestInitSharedConcurrently(t *testing.T) {
	withEachScope(t, func(w *world, scope, asked string) {
		var ids [6]engine.IssuerID
		var racing sync.WaitGroup
		for i := range ids {
			iss := w.open()
			racing.Go(func() {
				made, err := issuer.InitShared(w.Context(), w.guard(one), iss, scope, issuer.SharedOptions{Owns: []string{out}})
				if err != nil || made.Converted {
					w.Errorf("%+v, %v", made, err)
					return
				}
				ids[i] = made.Fence.Issuer
			})
		}
		racing.Wait()
		if id := w.issue(asked).Issuer(); !slices.Equal(slices.Compact(ids[:]), []engine.IssuerID{id}) {
			w.Errorf("the counter has the id %s, and the calls have returned %s", id, ids)
		}
		w.ordersWrites(asked, one, "out/k")
	})
}

// Another process creates the scope, and writes in it, just before each change that this one makes.
func TestInitSharedIsOvertaken(t *testing.T) {
	for name, scope := range map[string]string{"uploads": "uploads", out: scopename.Of(out)} {
		eachIssuer(t, func(_ *testing.T, inWorld func(func(*world))) {
			for n, overtaken := 1, true; overtaken; n++ {
				inWorld(func(w *world) {
					var older engine.Token
					steps := 0
					w.onStep(func(_ string, apply func() error) error {
						if steps++; steps == n {
							w.onStep(nil)
							w.mustInit(scope, out)
							older = w.issue(name)
							w.deletes(w.issue(name), one, "out/k")
						}
						return apply()
					})
					made, err := w.init(scope, issuer.SharedOptions{Owns: []string{out}})
					if err != nil || made.Converted || made.Fence.Number != 1 {
						w.Fatalf("overtaken before step %d: %+v, %v", n, made, err)
					}
					if overtaken = steps >= n; overtaken {
						w.puts(older, one, "out/k", engine.ErrStale)
						w.puts(w.issue(name), one, "out/k", nil)
					}
				})
			}
		})
	}
}

func TestInitSharedAddsPrefixesAndBuckets(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		w.mustInit("uploads", out)
		older := w.issue("uploads")
		w.deletes(w.issue("uploads"), one, "out/k")
		w.puts(older, one, "in/k", engine.ErrScopeMismatch)

		added := w.mustInit("uploads", in, wholeTwo)
		if want := []string{in, out, wholeTwo}; added.Created || added.Converted || !slices.Equal(slices.Sorted(slices.Values(added.Fence.Owns)), want) {
			w.Fatalf("%+v with the fence %+v", added, added.Fence)
		}
		w.puts(older, one, "in/k", nil)
		w.puts(older, two, "out/k", nil) // each bucket has its own items
		w.puts(older, one, "out/k", engine.ErrStale)
		w.ordersWrites("uploads", two, "k")
	})
}

func TestInitSharedRefusesBeforeItChangesAnything(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		w.mustInit("uploads", out, wholeTwo)
		_, err := issuer.InitExclusive(w.Context(), w.guard(one), w.open(), "job", issuer.ExclusiveOptions{Owns: []string{in}})
		w.must(err)

		w.changesNothing(func() {
			for _, c := range []struct {
				scope string
				owns  []string
				want  error
			}{
				{"other", []string{out + "sub/"}, engine.ErrScopeMismatch},
				{"other", []string{"s3://one-bucket/free/", wholeTwo + "sub/"}, engine.ErrScopeMismatch},
				{"job", []string{in}, engine.ErrScopeMismatch},
				{"other", nil, engine.ErrInvalid},
			} {
				if _, err := w.init(c.scope, w.options(c.owns...)); !errors.Is(err, c.want) {
					w.Errorf("%s with %q: got %v, want %v", c.scope, c.owns, err, c.want)
				}
			}

			elsewhere := engine.New(w.store(one), &engine.Options{Root: "team"})
			if _, err := issuer.InitShared(w.Context(), elsewhere, w.open(), "uploads", w.options("s3://one-bucket/free/")); engine.ReasonOf(err) == "" {
				w.Errorf("under another root: %v", err)
			}
		})
	})
}

// A new fence would forget the floor, and an exclusive one would not fit the counter.
func TestSharedScopeWithoutItsFenceIsNotCreatedAgain(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		w.mustInit("uploads", out)
		for _, key := range w.keys(true) {
			if !strings.Contains(key, "/counters/") {
				w.must(w.store(one).Delete(w.Context(), key))
			}
		}
		w.changesNothing(func() {
			_, err := issuer.InitExclusive(w.Context(), w.guard(one), w.open(), "uploads", issuer.ExclusiveOptions{Owns: []string{out}})
			if engine.ReasonOf(err) == "" {
				w.Errorf("as an exclusive scope: %v", err)
			}
			if _, err := w.init("uploads", w.options(out)); !errors.Is(err, engine.ErrFenceLost) {
				w.Errorf("as a shared scope: %v", err)
			}
		})
	})
}
