package guard_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// An eventTable gives one response to HasEvents.
type eventTable struct {
	guard.Issuer
	has bool
	err error
}

func (e eventTable) HasEvents(context.Context, string) (bool, error) { return e.has, e.err }

func TestCheckNoEvents(t *testing.T) {
	for name, c := range map[string]struct {
		iss  guard.Issuer
		want error
	}{
		"no events":   {eventTable{}, nil},
		"events":      {eventTable{has: true}, guard.ErrScopeMismatch},
		"denied":      {eventTable{err: guard.ErrDenied}, guard.ErrDenied},
		"unsupported": {eventTable{err: guard.ErrUnsupported}, nil},
		"no method":   {struct{ guard.Issuer }{}, nil},
	} {
		if err := guard.CheckNoEvents(t.Context(), c.iss, "reports"); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// A busyTable issues one token, and has events.
type busyTable struct {
	eventTable
	tok guard.Token
}

func (b busyTable) Issue(context.Context, string) (guard.Token, error) { return b.tok, nil }

func TestClaimInAScopeWithEvents(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		iss := busyTable{eventTable{has: true}, e.sharedToken(2)}
		e.is(errorOf(g.OpenSession(e.Context(), iss, "many", nil)), guard.ErrScopeMismatch)
		e.is(errorOf(g.OpenSession(e.Context(), iss, "many", &guard.SessionOptions{NoClaim: true})), nil)
		e.is(errorOf(g.Claim(e.Context(), iss.tok, nil)), guard.ErrScopeMismatch)
		e.is(errorOf(g.Leave(e.Context(), "", "many", jobIssuerID)), nil)
	})
}
