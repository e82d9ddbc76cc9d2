package engine

import (
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
)

func TestClaimTurnsTheSharedPermitIntoTheFloorEntry(t *testing.T) {
	f := &ExclusiveScope{
		Number: 1, Date: permitDate(200), SharedUntil: permitDate(210),
		Permits: []Permit{{Holder: "dead", Until: permitDate(0)}, {Holder: "a", Until: permitDate(230)}},
	}
	f.applyClaim(2, rules.StandardBounds())
	if got := describeWait(f); got != `quiet 365 for "token 1", a 230, floor 210` || !f.SharedUntil.IsZero() {
		t.Errorf("%s, shared until %s", got, f.SharedUntil)
	}

	f.dropDead(rules.StandardBounds()) // the owner has finished its wait
	if got := f.entries(); len(got) > 0 {
		t.Error(got)
	}
}

func TestPermitThatIsDatedAheadIsRefused(t *testing.T) {
	f := ExclusiveScope{Scope: "job", Issuer: IssuerID{1}, Permits: []Permit{{Holder: "a", Until: permitDate(0)}}}
	if _, _, err := storeAndParse(t, f); err == nil || !strings.Contains(err.Error(), "is dated ahead") { // it is read in the year 1
		t.Error(err)
	}
}

func TestWhichFencesHaveHadAnOwner(t *testing.T) {
	for name, c := range map[string]struct {
		fence ExclusiveScope
		never bool
	}{
		"new":                      {ExclusiveScope{}, true},
		"with an inherited number": {ExclusiveScope{Number: 5, WaitsFor: beforeRebuild}, true},
		"claimed":                  {ExclusiveScope{Number: 5}, false},
		"rebuilt":                  {ExclusiveScope{Number: 5, WaitsFor: beforeRebuild, Quiet: permitDate(0)}, false},
	} {
		if c.fence.neverOwned() != c.never {
			t.Errorf("%s: want %t", name, c.never)
		}
	}
}

func TestEachGainedPrefixIsSampledOnce(t *testing.T) {
	const owned, near, far = "s3://b/owned/a/", "s3://b/near/", "s3://far/"
	for name, c := range map[string]struct {
		fence ExclusiveScope
		want  []string
	}{
		"a new scope":     {ExclusiveScope{}, []string{far}},
		"an existing one": {ExclusiveScope{etag: "e", Owns: []string{"s3://b/owned/"}}, []string{near, far}},
		"a converted one": {ExclusiveScope{Number: 5}, []string{owned, near, far}},
	} {
		if got := New(unaskedStore{}, nil).unsampled(&c.fence, []string{owned, near, far}); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestWaitForLostPermitsKeepsTheMarkOfARebuild(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		f := &ExclusiveScope{WaitsFor: beforeRebuild}
		if h.awaitLostPermits(f); f.WaitsFor != beforeRebuild || !f.Quiet.Equal(permitDate(165)) {
			t.Error(describeWait(f))
		}
	})
}
