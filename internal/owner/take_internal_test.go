package owner

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestNamesakeDiffersInBothHomeAndCounter(t *testing.T) {
	const url, home, otherHome = "s3://data/reports/", "s3://data/", "s3://other/"
	id, otherID := engine.IssuerID{1}, engine.IssuerID{2}
	fence := &engine.ExclusiveScope{Scope: "job", URL: home + engine.ScopeFenceKey("", "job"), Issuer: id}
	for name, c := range map[string]struct {
		url, home string
		id        engine.IssuerID
		fence     *engine.ExclusiveScope
		refused   bool
	}{
		"a namesake":       {url, otherHome, otherID, fence, true},
		"given by name":    {"", otherHome, otherID, fence, false},
		"no fence":         {url, otherHome, otherID, nil, false},
		"a worker's token": {url, "", otherID, fence, false},
		"the same home":    {url, home, otherID, fence, false},
		"the same counter": {url, otherHome, id, fence, false},
	} {
		tok, err := engine.NewToken(c.id, "job", 1)
		if err == nil {
			tok, err = tok.Exclusive(c.home)
		}
		if err != nil {
			t.Fatal(err)
		}
		err = (&Scope{Name: "job", URL: c.url}).checkNamesake(tok, c.fence)
		r, refused := errors.AsType[*engine.Refusal](err)
		if refused != c.refused || refused && (r.Reason != engine.ErrIssuerMismatch || r.URL != url || !strings.Contains(r.Detail, otherHome)) {
			t.Errorf("%s: got %#v", name, err)
		}
	}
}

func TestOnlyAnUntestedStoreIsWorthATest(t *testing.T) {
	for cause, want := range map[error]bool{engine.ErrUnproven: true, nil: false} {
		if got := provable(&engine.Refusal{Reason: engine.ErrStoreUnsafe, Cause: cause}); got != want {
			t.Errorf("%v: got %v", cause, got)
		}
	}
}

func TestOnlyTheClaimOfACounterIsComparedWithTheNextToken(t *testing.T) {
	for name, c := range map[string]struct {
		fence *engine.ExclusiveScope
		want  bool
	}{
		"no fence":  {},
		"unclaimed": {fence: &engine.ExclusiveScope{Issuer: engine.IssuerID{1}}},
		"numbered":  {fence: &engine.ExclusiveScope{Issuer: engine.NumberedIssuer(), Number: 1}},
		"claimed":   {fence: &engine.ExclusiveScope{Issuer: engine.IssuerID{1}, Number: 1}, want: true},
	} {
		if got := claimedByCounter(c.fence); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
