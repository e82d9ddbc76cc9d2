package engine_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// An eventTable gives one response to HasEvents.
type eventTable struct {
	engine.Issuer
	has bool
	err error
}

func (e eventTable) HasEvents(context.Context, string) (bool, error) { return e.has, e.err }

func TestCheckNoEvents(t *testing.T) {
	for name, c := range map[string]struct {
		iss  engine.Issuer
		want error
	}{
		"no events":   {eventTable{}, nil},
		"events":      {eventTable{has: true}, engine.ErrScopeMismatch},
		"denied":      {eventTable{err: engine.ErrDenied}, engine.ErrDenied},
		"unsupported": {eventTable{err: engine.ErrUnsupported}, nil},
		"no method":   {struct{ engine.Issuer }{}, nil},
	} {
		if err := engine.CheckNoEvents(t.Context(), c.iss, "reports"); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// A busyTable issues one token, and has events.
type busyTable struct {
	eventTable
	tok engine.Token
}

func (b busyTable) Issue(context.Context, string) (engine.Token, error) { return b.tok, nil }

func (b busyTable) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return b.Issue(ctx, claim.Scope)
}

func TestClaimInAScopeWithEvents(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		iss := busyTable{eventTable{has: true}, e.sharedToken(2)}
		e.is(errorOf(g.OpenSession(e.Context(), iss, "many", nil)), engine.ErrScopeMismatch)
		e.is(errorOf(g.OpenSession(e.Context(), iss, "many", &engine.SessionOptions{NoClaim: true})), nil)
		e.is(errorOf(g.Claim(e.Context(), iss.tok, nil)), engine.ErrScopeMismatch)
		e.is(errorOf(g.Leave(e.Context(), "", "many", jobIssuerID)), nil)
	})
}
