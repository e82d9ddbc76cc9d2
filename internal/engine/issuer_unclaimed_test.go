package engine_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// No claim follows, so nothing else would refuse these tokens before the program uses them.
func TestUnclaimedTokenIsCheckedAgainstItsFence(t *testing.T) {
	for name, c := range map[string]struct {
		hasFence bool
		id       engine.IssuerID
		home     string
		want     error
	}{
		"an unconverted counter":       {false, jobIssuerID, "", engine.ErrUnconverted},
		"a lost fence":                 {false, jobIssuerID, memHome, engine.ErrFenceLost},
		"a lost fence with a namesake": {true, jobIssuerID, teamRootURL, engine.ErrFenceLost},
		"another counter":              {true, otherID, memHome, engine.ErrIssuerMismatch},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			if c.hasFence {
				e.plantScope("job", 4, "out/")
			}
			e.is(errorOf(e.guard(nil).IssueUnclaimed(e.Context(), stuckCounter{e.scopeToken(c.id, "job", 5, c.home)}, "job")), c.want)
		})
	}
}

func TestTakeTokenNeedsTheNameOfAnExclusiveScope(t *testing.T) {
	withNamedScope(t, 0, func(e *workersFixture) {
		unasked := func(context.Context, *engine.Record) (engine.Token, error) { return engine.Token{}, errNoAnswer }
		e.is(errorOf(e.g.TakeToken(e.Context(), "a job", unasked)), engine.ErrInvalid)
		e.is(errorOf(e.g.TakeToken(e.Context(), "many", unasked)), engine.ErrForWorkers)
	})
}

func TestIssueOpensASharedScopeOnce(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		for _, reads := range []int{1, 0} {
			e.is(errorOf(e.issue(workersURL)), nil)
			e.sentOf("read", reads)
		}
		e.says(errorOf(e.issue(memHome+"new/")), "it is not a scope yet")
	})
}
