package scope_test

import (
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
)

// lostAt is the refusal of reports, whose scope has used the number of r.
func lostAt(r *engine.Record) engine.Refusal {
	cure := engine.Cure{Kind: engine.CureRebuildFence, Scope: reports}
	if r != nil {
		cure.Issuer, cure.Fence = r.Issuer, r.Fence()
	}
	return engine.Refusal{Reason: engine.ErrFenceLost, URL: reports, Held: r, Cures: []engine.Cure{cure}}
}

func TestOwnTracesNameTheLastWriteOfTheHighestNumber(t *testing.T) {
	withScopeFixture(t, "lost", func(w *scopeFixture) {
		own := scopename.Of(reports)
		list := w.ownerList(own)
		w.refuses(w.firstUse(reports, false), lostAt(nil), list+" shows")
		first := w.written("reports/a", own, 1)
		w.refuses(w.firstUse(reports, false), lostAt(first), "reports/a shows")
		w.written("reports/b", own, 7)
		time.Sleep(time.Minute)
		last := w.written("reports/c", own, 7)
		w.written("reports/d", own, 5)
		w.written("reports/e", "nightly", 9)
		w.refuses(w.firstUse(reports, false), lostAt(last), "reports/c shows")
	})
}

func TestCounterIsATraceOnceItHasIssuedANumber(t *testing.T) {
	w, own := newScopeFixture(t), scopename.Of(reports)
	counter := scope.Counter(front.Unseal(w.local.Store("data")))
	id, _, err := counter.CreateScope(t.Context(), own)
	w.is(err, nil)
	w.is(w.firstUse(reports, false), nil)
	_, err = counter.Issue(t.Context(), own)
	w.is(err, nil)
	w.refuses(w.firstUse(reports, false), lostAt(&engine.Record{Issuer: id, Scope: own, Number: 1, Sequence: 1}), "its counter shows")
	w.lose(".s3fence/counters/")
	w.plain(engine.ScopeKey("", "counters", own))
	w.is(w.firstUse(reports, false), engine.ErrIssuerRefuses)
}

func TestTracesOfOtherScopes(t *testing.T) {
	w, mismatch := newScopeFixture(t), engine.Refusal{Reason: engine.ErrScopeMismatch, URL: reports}
	w.written("reports/day/out", scopename.Of(day), 1)
	w.refuses(w.firstUse(reports, false), mismatch, day+"out was written in scope "+day+",", "if that scope has ended")
	w.lose("reports/")
	w.written("reports/out", "nightly", 1)
	w.refuses(w.firstUse(reports, true), mismatch, "written in scope nightly,", "#was-written-in-scope")
	list := w.ownerList("weekly") // its owner may still be writing, which matters more
	w.refuses(w.firstUse(reports, false), engine.Refusal{Reason: engine.ErrFenceLost, URL: reports}, "scope weekly may own", list)
}

func TestWayPastALostRival(t *testing.T) {
	lost := engine.Refusal{Reason: engine.ErrFenceLost, URL: reports}
	for other, ended := range map[string]string{day: reports, "s3://data/": "s3://data/"} {
		withScopeFixture(t, other, func(w *scopeFixture) {
			list := w.ownerList(scopename.Of(other))
			for _, numbered := range []bool{false, true} {
				err := w.firstUse(reports, numbered)
				w.refuses(err, lost, list)
				w.cureIs(err, "end-lost "+ended)
			}
		})
	}
	withScopeFixture(t, "a scope with a name", func(w *scopeFixture) {
		w.ownerList("nightly")
		err := w.firstUse(reports, false)
		w.refuses(err, lost, "if it has ended, delete that object")
		w.cureIs(err)
	})
	withScopeFixture(t, "a delete marker is no object to delete", func(w *scopeFixture) {
		w.ownerList("nightly")
		store := &watched{Store: front.Unseal(w.local.Store("data")), before: func(_ int64, verb, key string) error {
			return map[string]error{"HEAD " + engine.ScopeKey("", "claims", "nightly"): engine.ErrNotFound}[verb+" "+key]
		}}
		fence := engine.ScopeFenceKey("", "nightly")
		_, err := scope.Use(w.Context(), engine.New(marked{store, []string{fence}}, nil), reports, dryRun)
		w.refuses(err, lost, fence+" shows")
		w.equal(strings.Contains(err.Error(), "delete that object"), false)
	})
}

// A rebuild would let it write again.
func TestLostScopeThatWasLeftIsNotRebuilt(t *testing.T) {
	w := newScopeFixture(t)
	w.written("reports/a", scopename.Of(reports), math.MaxInt64)
	for _, numbered := range []bool{false, true} {
		err := w.firstUse(reports, numbered)
		w.refuses(err, engine.Refusal{Reason: engine.ErrFenceLost, URL: reports}, "it was left, as "+reports+"a shows")
		w.cureIs(err, "end-lost "+reports)
	}
}

func TestLostScopeHasTheJobsKindUnlessATraceShowsAnother(t *testing.T) {
	w := newScopeFixture(t)
	w.ownerList(scopename.Of(reports))
	want := lostAt(nil)
	want.Cures[0].Issuer = engine.NumberedIssuer()
	w.refuses(w.firstUse(reports, true), want)
	r := w.written("reports/a", scopename.Of(reports), 1)
	w.refuses(w.firstUse(reports, true), lostAt(r))
}

func TestFolderIsCheckedForAnObjectOfItsName(t *testing.T) {
	w := newScopeFixture(t)
	for failure, want := range map[error]error{engine.ErrDenied: nil, engine.ErrRejected: engine.ErrRejected} {
		for answered := range int64(2) { // the search for traces looks at that key first
			var heads atomic.Int64
			g := w.process(func(_ int64, verb, key string) error {
				if verb == "HEAD" && key == "reports" && heads.Add(1) > answered {
					return failure
				}
				return nil
			})
			_, err := scope.Use(t.Context(), g, reports, dryRun)
			w.is(err, want)
		}
	}
}

// Init is the cure for most traces. It refuses only the lost fence of another URL's scope.
func TestInitRefusesOnlyALostRival(t *testing.T) {
	w := newScopeFixture(t)
	w.ownerList("nightly")
	w.ownerList(scopename.Of(reports))
	w.written("reports/day/out", scopename.Of(day), 1)
	w.is(scope.CheckLostOverlaps(t.Context(), w.process(nil), reports), nil)
	w.is(scope.CheckLostOverlaps(t.Context(), w.denying("LIST"), reports), engine.ErrDenied)
	list := w.ownerList(scopename.Of(day))
	w.refuses(scope.CheckLostOverlaps(t.Context(), w.process(nil), reports), engine.Refusal{Reason: engine.ErrFenceLost, URL: reports}, list)
}

func TestBucketWithScopesUnderAnotherName(t *testing.T) {
	const names = ".s3fence/scopes/" + scopename.Reserved
	w := newScopeFixture(t)
	w.plain(engine.ScopeFenceKey("", scopename.Of("s3://data/beside/")))
	w.plain(names + "stray")
	_, err := scope.Use(t.Context(), w.denying("HEAD "+names+"stray"), reports, dryRun)
	w.is(err, nil)
	w.plain(engine.ScopeFenceKey("", scopename.Of("s3://alias/reports/")))
	w.refuses(w.firstUse(reports, false), engine.Refusal{Reason: engine.ErrScopeMismatch, URL: reports}, "under the name alias;", "delete s3://data/"+names+"alias/")
}

func TestDenialIsNotTakenForNoTrace(t *testing.T) {
	w := newScopeFixture(t)
	for _, denied := range []string{"LIST reports/", "GET " + engine.ScopeKey("", "counters", scopename.Of(reports)), "LIST .s3fence/scopes/" + scopename.Reserved} {
		_, err := scope.Use(t.Context(), w.process(func(_ int64, verb, key string) error {
			return map[string]error{denied: engine.ErrDenied}[verb+" "+key]
		}), reports, dryRun)
		w.says(err, engine.ErrDenied, "find out whether "+reports+" is new")
	}
}

func TestDryRunChecksTheURL(t *testing.T) {
	const top = "s3://data/"
	w := newScopeFixture(t)
	w.refuses(w.firstUse(top, false), engine.Refusal{Reason: engine.ErrInvalid, URL: top}, "whole bucket")
	w.is(w.firstUse(top, true), nil)
	w.says(w.firstUse(top+".s3fence/x", false), engine.ErrInvalid, "reserved")
	for _, prefix := range []string{"/", "a//b", "a/./b", "a/../b"} {
		w.says(w.firstUse(top+prefix, false), engine.ErrInvalid, "variable is not set: remove that")
	}
	w.ownerList(scopename.Of(top)) // the likely mistake is reported before a lost fence
	w.says(w.firstUse(top, false), engine.ErrInvalid, "whole bucket")
	w.lose(".s3fence/")
	w.is(w.firstUse(top+strings.Repeat("a", 1023), false), nil)
	w.is(w.firstUse(top+strings.Repeat("a", 1024), false), engine.ErrInvalid)
}
