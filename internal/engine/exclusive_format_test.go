package engine

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// describeWait says what a fence stores about the wait of its owner.
func describeWait(s *ExclusiveScope) string {
	at := func(t time.Time) string {
		if t.IsZero() {
			return "none"
		}
		return fmt.Sprint(t.Sub(permitDate(0)).Seconds())
	}
	text := fmt.Sprintf("quiet %s for %q", at(s.Quiet), s.WaitsFor)
	for _, p := range s.entries() {
		text += ", " + p.Holder + " " + at(p.Until)
	}
	return text
}

// Token 2 claims at second 0, and then a process of token 1 gives way, wholly or in part.
func TestWaitAfterAPermitIsWithdrawn(t *testing.T) {
	a, b := Permit{Holder: "a", Until: permitDate(30)}, Permit{Holder: "b", Name: "pod", Until: permitDate(20)}
	for _, tt := range []struct {
		about   string
		fence   ExclusiveScope
		until   time.Time
		changed bool
		want    string
	}{
		{"nothing is left", ExclusiveScope{Permits: []Permit{a}}, time.Time{}, true, `quiet none for ""`},
		{"another process is left", ExclusiveScope{Permits: []Permit{a, b}}, time.Time{}, true, `quiet 155 for "token 1 (pod)", b 20, floor none`},
		{"a request had no answer", ExclusiveScope{Permits: []Permit{a}}, permitDate(10), true, `quiet 145 for "token 1", a 10, floor none`},
		{"it needs all of its permit", ExclusiveScope{Permits: []Permit{a}}, permitDate(30), false, `quiet 165 for "token 1", a 30, floor none`},
		{"a former owner can't extend its permit", ExclusiveScope{Permits: []Permit{a}}, permitDate(31), false, `quiet 165 for "token 1", a 30, floor none`},
		{"it has no entry", ExclusiveScope{Permits: []Permit{b}}, time.Time{}, false, `quiet 155 for "token 1 (pod)", b 20, floor none`},
		{"an older wait stays", ExclusiveScope{Permits: []Permit{a}, Quiet: permitDate(100), WaitsFor: "a rebuild"}, time.Time{}, true, `quiet 100 for "a rebuild"`},
		{"a wait that is over on one node stays", ExclusiveScope{Quiet: permitDate(-15), WaitsFor: "a rebuild"}, time.Time{}, false, `quiet -15 for "a rebuild"`},
		{"a wait that is over on all nodes goes", ExclusiveScope{Quiet: permitDate(-16), WaitsFor: "a rebuild"}, time.Time{}, false, `quiet none for ""`},
	} {
		f := &tt.fence
		f.Number, f.Date = 1, permitDate(0)
		f.applyClaim(2, rules.StandardBounds())
		if changed := f.cutEntry("a", tt.until, rules.StandardBounds()); changed != tt.changed || describeWait(f) != tt.want {
			t.Errorf("%s: changed is %t, and the fence has %s, want %s", tt.about, changed, describeWait(f), tt.want)
		}
	}
}

func TestReaderKeepsAWaitThatNobodyShortened(t *testing.T) {
	f := &ExclusiveScope{Quiet: permitDate(165), WaitsFor: "token 1"}
	f.setEntries([]Permit{{Holder: "a", Name: "pod", Until: permitDate(30)}, {Holder: floorHolder}}, rules.StandardBounds())
	if got := describeWait(f); got != `quiet 165 for "token 1", a 30, floor none` {
		t.Error(got)
	}
}

func TestExclusiveFenceAsAClaim(t *testing.T) {
	f := ExclusiveScope{Scope: "job", Issuer: IssuerID{1}}
	if r := f.Claim(); r != nil {
		t.Errorf("before the first claim: %+v", r)
	}
	f.Number = 7
	if r := f.Claim(); !reflect.DeepEqual(r, &Record{Issuer: IssuerID{1}, Scope: "job", Number: 7, Sequence: 1, State: Live}) {
		t.Errorf("after it: %+v", r)
	}
}

// A fence that JSON can't express must not be stored as an empty object.
func TestExclusiveFenceIsStoredAsJSON(t *testing.T) {
	f := ExclusiveScope{Scope: "job"}
	if got := f.request(Limit{}, WriteID{}).Headers.ContentType; got != "application/json" {
		t.Errorf("its content type is %q", got)
	}
	defer func() { _ = recover() }()
	f.Quiet = permitDate(0).AddDate(10_000, 0, 0)
	t.Errorf("a year of five digits gives %d bytes", f.request(Limit{}, WriteID{}).Body.Size())
}

func TestCloneOfAFenceHasItsOwnPrefixes(t *testing.T) {
	f := &ExclusiveScope{Owns: []string{"s3://b/a/"}}
	f.clone().Owns[0] = "s3://b/other/"
	if f.Owns[0] != "s3://b/a/" {
		t.Error(f.Owns)
	}
}

func TestClaimKeepsOnlyWhatItsOwnerNeeds(t *testing.T) {
	f := &ExclusiveScope{Number: 1, Date: permitDate(0), claimant: "a", floor: &Permit{Holder: floorHolder}}
	f.applyClaim(2, rules.StandardBounds())
	if f.claimant != "" || len(f.entries()) > 0 {
		t.Errorf("the claimant is %q, and the entries are %v", f.claimant, f.entries())
	}

	// A wait that no entry explains becomes the floor entry.
	f = &ExclusiveScope{Number: 1, Date: permitDate(0), Quiet: permitDate(140), Permits: []Permit{{Holder: "a", Until: permitDate(30)}}}
	f.applyClaim(2, rules.StandardBounds())
	if got := describeWait(f); got != `quiet 165 for "token 1", a 30, floor 5` {
		t.Error(got)
	}
}

func TestRenewalDropsDeadEntries(t *testing.T) {
	f := &ExclusiveScope{Date: permitDate(136), Permits: []Permit{{Holder: "dead", Until: permitDate(0)}, {Holder: "a", Until: permitDate(1)}}}
	f.dropDead(rules.StandardBounds())
	if got := describeWait(f); got != `quiet none for "", a 1` {
		t.Error(got)
	}
}
