package scope_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

// beginInBucket is a first use of reports that stops after its counter.
func (w *scopeFixture) beginInBucket() {
	w.Helper()
	_, err := scope.Counter(w.process(nil).Store()).Reconcile(w.Context(), nth(1), issuer.ReconcileOptions{Create: true, Issuer: counterID, Home: "s3://data/"})
	w.is(err, nil)
}

func TestFirstUseOfANumberedScopeReturnsItsFence(t *testing.T) {
	withScopeFixture(t, "new", func(w *scopeFixture) {
		s, err := scope.Use(w.Context(), w.process(nil), reports, scope.UseOptions{Numbered: true})
		w.is(err, nil)
		w.equal(s.Fence != nil && s.Fence.Issuer.Numbered(), true)
	})
}

// The first use that has begun may still create the fence with its id.
func TestFirstUseKeepsTheIDOfOneThatHasBegun(t *testing.T) {
	withScopeFixture(t, "in the bucket", func(w *scopeFixture) {
		w.beginInBucket()
		s, err := scope.Use(w.Context(), w.process(nil), reports, scope.UseOptions{})
		w.is(err, nil)
		w.equal(s.Fence.Issuer, counterID)
	})
}

func TestCounterWithoutAFenceIsNoCreatedScope(t *testing.T) {
	withScopeFixture(t, "the earlier counter is deleted", func(w *scopeFixture) {
		w.beginInBucket()
		counter, reads := engine.ScopeKey("", "counters", nth(1)), 0
		g := w.process(func(_ int64, verb, key string) error {
			switch verb + " " + key {
			case "GET " + counter:
				if reads++; reads == 3 { // the checks and the creation have both found it
					w.lose(counter)
				}
			case "PUT " + engine.ScopeFenceKey("", nth(1)):
				return engine.ErrDenied
			}
			return nil
		})
		s, err := scope.Use(w.Context(), g, reports, scope.UseOptions{})
		w.is(err, engine.ErrDenied)
		w.equal(s.Created, false)
	})
}
