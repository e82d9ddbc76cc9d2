package scope_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

func TestLaterGenerationOutranksADamagedFirstOne(t *testing.T) {
	withScopeFixture(t, "in use", func(w *scopeFixture) {
		w.damaged(nth(1))
		w.plant(planted{nth(2), "owned", reports})
		s, err := scope.Use(w.Context(), w.process(nil), reports, dryRun)
		w.is(err, nil)
		w.equal(s.Name, nth(2))
	})
}

func TestSearchGoesOnPastANamedScopeInsideTheURL(t *testing.T) {
	withScopeFixture(t, "both in use", func(w *scopeFixture) {
		w.plant(planted{"a", "owned", day})
		w.plant(planted{"b", "owned", reports})
		w.mustFind(w.process(nil), "b", true)
	})
}

func TestURLScopeIsNotNamedUnderAnotherRoot(t *testing.T) {
	withScopeFixture(t, "in use", func(w *scopeFixture) {
		w.plant(planted{"", "owned", reports})
		_, err := scope.Find(w.Context(), w.underRoot("team"), reports)
		w.says(err, engine.ErrScopeMismatch, "it is a scope of its own, with its state under s3://data/")
	})
}

func TestLeftScopeMayHaveALostSuccessor(t *testing.T) {
	withScopeFixture(t, "its list of owners remains", func(w *scopeFixture) {
		w.plant(planted{"", "left", reports})
		w.ownerList("next")
		err := w.firstUse(reports, false)
		w.says(err, engine.ErrIssuerRefuses, "takes no more writes; scope next has lost its fence, and may have taken over "+reports)
		w.cureIs(err, string(scope.CureRebuildOther)+" next")
	})
}

func TestUseRefusesASharedScope(t *testing.T) {
	withScopeFixture(t, "named", func(w *scopeFixture) {
		_, err := issuer.InitShared(w.Context(), w.process(nil), w.local, "job", issuer.SharedOptions{Owns: []string{reports}})
		w.is(err, nil)
		w.is(w.firstUse(reports, false), engine.ErrForWorkers)
	})
}
