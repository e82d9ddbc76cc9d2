package scope_test

import (
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
)

// The refusal names one rival, which is in use if any is. Its way out ends them all.
func TestWayPastSeveralRivals(t *testing.T) {
	const (
		week   = reports + "week/"
		year   = reports + "year/"
		leaveA = "leave --scope a " + day
		leaveB = "leave --scope b " + week
		inside = "leave -r " + reports
	)
	for name, c := range map[string]struct {
		scopes []planted
		named  string
		steps  []string
	}{
		"with names":            {[]planted{{"a", "owned", day}, {"b", "owned", week}}, day, []string{leaveA, leaveB}},
		"the second is in use":  {[]planted{{"a", "unclaimed", day}, {"b", "owned", week}}, week, []string{leaveA, leaveB}},
		"of URLs":               {[]planted{{"", "unclaimed", day}, {"", "owned", week}, {"", "owned", year}}, week, []string{inside}},
		"with and without name": {[]planted{{"a", "owned", day}, {"", "owned", week}}, day, []string{leaveA, inside}},
	} {
		inWorld(t, name, func(w *world) {
			for _, p := range c.scopes {
				w.plant(p)
			}
			err := w.firstUse(reports, false)
			w.says(err, guard.ErrScopeMismatch, "overlaps "+c.named)
			w.wayOutIs(err, append(c.steps, initOf[false])...)
		})
	}
	inWorld(t, "the second owns another folder too", func(w *world) {
		_, err := w.process(nil).MakeExclusive(w.Context(), "a", guard.ExclusiveOptions{Issuer: counterID, Number: 1, Owns: []string{day}})
		w.is(err, nil)
		w.plant(planted{"b", "owned", week})
		w.wayOutIs(w.firstUse(reports, false), inside, leaveB, initOf[false])
	})
}

// A fence that can't be read does not hide a rival whose end is the whole way out.
func TestSearchEndsAtADecisiveRival(t *testing.T) {
	const week = reports + "week/"
	for name, rival := range map[string]planted{"around the URL": {"a", "owned", "s3://data/"}, "of a URL": {"", "owned", day}} {
		inWorld(t, name, func(w *world) {
			w.plant(rival)
			w.plant(planted{"", "unclaimed", week})
			_, err := scope.Find(w.Context(), w.denying("GET "+guard.ScopeFenceKey("", scopename.Of(week))), reports)
			w.says(err, guard.ErrScopeMismatch, "overlaps "+rival.url)
		})
	}
}

func TestWayToAWholeBucket(t *testing.T) {
	w := newWorld(t)
	w.wayOutIs(w.firstUse("s3://data/", false), "init --scope s3://data/")
}
