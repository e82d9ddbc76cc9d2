package scope_test

import (
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/own/scope"
	"github.com/s3fence/s3fence/issuer"
)

const (
	// onlyAdvice is how cureIs shows a step without a command.
	onlyAdvice = ""
	backfill   = "if the job writes in only one scope, name that scope's URL; for a backfill, keep the scopes under " + reports + ": replay the events, or write each file or prefix separately in its own scope"
)

func TestBackfillAdviceComesBeforeLeave(t *testing.T) {
	withScopeFixture(t, "first use and init", func(w *scopeFixture) {
		w.plant(planted{"", "owned", reports + "a.csv/"})
		w.plant(planted{"", "owned", reports + "b.csv/"})
		_, ofInit := w.initAt(w.site(nil), reports, false)
		for _, err := range []error{w.firstUse(reports, false), ofInit} {
			w.cureIs(err, onlyAdvice, "leave -r "+reports, initOf[false])
			w.equal(scope.CureSteps(err, false)[0].Words, backfill)
		}
	})
	withScopeFixture(t, "not inside a scope", func(w *scopeFixture) {
		w.plant(planted{"", "owned", reports})
		err := w.firstUse(day, false)
		w.is(err, guard.ErrScopeMismatch)
		w.equal(strings.Contains(withCure(err).Error(), "backfill"), false)
	})
}

// A scope under the bucket's second name would be a second owner of the same objects.
func TestSecondNameOfABucketIsNotOfferedInit(t *testing.T) {
	for name, c := range map[string]struct {
		url, root string
		options   scope.UseOptions
	}{
		"a file":           {url: "s3://alias/reports/out", options: scope.UseOptions{File: true}},
		"a prefix":         {url: "s3://alias/reports/"},
		"with a number":    {url: "s3://alias/reports/", options: scope.UseOptions{Numbered: true}},
		"the whole bucket": {url: "s3://alias/"},
		"another root":     {url: "s3://alias/reports/", root: "team/"},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			w.mustOwn(reports, 0)
			alias := guard.New(renamed{&watched{Store: w.local.Store("data")}, "alias"}, &guard.Options{Root: c.root})
			_, err := scope.Use(w.Context(), alias, c.url, c.options)
			w.says(err, guard.ErrScopeMismatch, "under the name data; use that name")
			w.equal(strings.Contains(withCure(err).Error(), "init"), false)
		})
	}
}

// The refusal names one overlapping scope, which is in use if any is. Its fix ends them all.
func TestWayPastSeveralRivals(t *testing.T) {
	const (
		week   = reports + "week/"
		year   = reports + "year/"
		leaveA = "leave --scope a " + day
		leaveB = "leave --scope b " + week
		inside = "leave -r " + reports
		byName = "init --scope NAME --exclusive " + reports // it keeps the issuer of a named rival
	)
	for name, c := range map[string]struct {
		scopes []planted
		named  string
		steps  []string
	}{
		"with names":            {[]planted{{"a", "owned", day}, {"b", "owned", week}}, day, []string{leaveA, leaveB, byName}},
		"the second is in use":  {[]planted{{"a", "unclaimed", day}, {"b", "owned", week}}, week, []string{leaveA, leaveB, byName}},
		"of URLs":               {[]planted{{"", "unclaimed", day}, {"", "owned", week}, {"", "owned", year}}, week, []string{onlyAdvice, inside, initOf[false]}},
		"with and without name": {[]planted{{"a", "owned", day}, {"", "owned", week}}, day, []string{leaveA, onlyAdvice, inside, byName}},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			for _, p := range c.scopes {
				w.plant(p)
			}
			err := w.firstUse(reports, false)
			w.says(err, guard.ErrScopeMismatch, "overlaps "+c.named)
			w.cureIs(err, c.steps...)
		})
	}
	withScopeFixture(t, "the second owns another folder too", func(w *scopeFixture) {
		_, err := w.process(nil).MakeExclusive(w.Context(), "a", guard.ExclusiveOptions{Issuer: counterID, Number: 1, Owns: []string{day}})
		w.is(err, nil)
		w.plant(planted{"b", "owned", week})
		w.cureIs(w.firstUse(reports, false), onlyAdvice, inside, leaveB, byName)
	})
}

// A named scope is replaced by a named one only if its counter is outside the bucket.
func TestSuccessorOfANamedScopeWithoutATable(t *testing.T) {
	const leave = "leave -r " + reports
	withScopeFixture(t, "its counter is in the bucket", func(w *scopeFixture) {
		g := w.process(nil)
		_, err := issuer.InitExclusive(w.Context(), g, scope.Counter(g.Store()), "a", issuer.ExclusiveOptions{Owns: []string{day}})
		w.is(err, nil)
		w.cureIs(w.firstUse(reports, false), onlyAdvice, leave, initOf[false])
	})
	withScopeFixture(t, "it is numbered", func(w *scopeFixture) {
		_, err := w.initWith(w.site(nil), scope.Setup{Name: "a", Numbered: true, Owns: []string{day}, MayHaveIssuer: func(context.Context) bool { return false }})
		w.is(err, nil)
		w.cureIs(w.firstUse(reports, false), onlyAdvice, onlyAdvice, leave, initOf[false])
	})
}

// A fence that can't be read does not hide an overlapping scope whose end is the whole fix.
func TestSearchEndsAtADecisiveRival(t *testing.T) {
	const week = reports + "week/"
	for name, other := range map[string]planted{"around the URL": {"a", "owned", "s3://data/"}, "of a URL": {"", "owned", day}} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			w.plant(other)
			w.plant(planted{"", "unclaimed", week})
			_, err := scope.Find(w.Context(), w.denying("GET "+guard.ScopeFenceKey("", scopename.Of(week))), reports)
			w.says(err, guard.ErrScopeMismatch, "overlaps "+other.url)
		})
	}
}

func TestWayToAWholeBucket(t *testing.T) {
	w := newScopeFixture(t)
	w.cureIs(w.firstUse("s3://data/", false), "init --scope s3://data/")
}
