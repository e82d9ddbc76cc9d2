package engine_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A stuckCounter always issues the same token.
type stuckCounter struct{ tok engine.Token }

func (c stuckCounter) Issue(context.Context, string) (engine.Token, error) { return c.tok, nil }

func (c stuckCounter) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return c.Issue(ctx, claim.Scope)
}

// A checkingCounter notes the claim that it is given.
type checkingCounter struct {
	stuckCounter
	claim engine.Record
}

func (c *checkingCounter) IssueAfter(_ context.Context, claim engine.Record) (engine.Token, error) {
	c.claim = claim
	return c.tok, nil
}

// The counter issues 5, and the scope's fence is at the top of the bucket or under team/.
func TestIssueChecksTheCounterAgainstTheFence(t *testing.T) {
	const top, team = "s3://mem/", "s3://mem/team/"
	exclusive := func(n int64) func(*exclusiveFixture) {
		return func(e *exclusiveFixture) { e.plantScope("job", n, "out/") }
	}
	elsewhere := func(n int64) func(*exclusiveFixture) {
		return func(e *exclusiveFixture) {
			exclusive(n)(e)
			e.store.Overwrite("team/"+jobFenceKey, e.store.Body(jobFenceKey), e.store.Newest(jobFenceKey).Metadata)
			e.store.Remove(jobFenceKey)
		}
	}
	for name, c := range map[string]struct {
		arrange func(*exclusiveFixture)
		home    string
		want    error
	}{
		"above the fence":                {exclusive(4), top, nil},
		"at the fence":                   {exclusive(5), top, engine.ErrIssuerRefuses},
		"below the fence":                {exclusive(6), top, engine.ErrIssuerRefuses},
		"a lost fence":                   {func(*exclusiveFixture) {}, top, engine.ErrFenceLost},
		"an unreadable fence":            {func(e *exclusiveFixture) { e.denyUnder("head", "") }, "", engine.ErrDenied},
		"above a fence elsewhere":        {elsewhere(4), team, nil},
		"at a fence elsewhere":           {elsewhere(5), team, engine.ErrIssuerRefuses},
		"overtaken there since":          {elsewhere(6), team, engine.ErrStale},
		"left there":                     {elsewhere(1<<63 - 1), team, engine.ErrIssuerRefuses},
		"a namesake here is no evidence": {exclusive(4), team, engine.ErrFenceLost},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			c.arrange(e)
			issued := e.scopeToken(jobIssuerID, "job", 5, c.home)
			tok, err := e.guard(nil).Issue(e.Context(), stuckCounter{issued}, "job")
			if e.is(err, c.want); err != nil {
				issued = engine.Token{}
			}
			e.deeplyEqual(tok, issued)
		})
	}
}

// What the new owner reads after Issue stays current, so its Put can't lose the previous owner's update.
func TestIssueClaimsAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		old := e.session(e.guard(nil), 1)
		e.is(e.put(old, "out/count", "1"), nil)
		g := e.guard(nil)
		tok, err := g.Issue(e.Context(), stuckCounter{e.token(2)}, "job")
		e.is(err, nil)
		e.is(e.put(old, "out/count", "2"), engine.ErrStale)
		e.claimEnds(g, 2, false, engine.AlreadyApplied)
		_, err = g.Put(e.Context(), tok, "out/count", engine.Bytes([]byte("3")), nil)
		e.is(err, nil)
		e.is(g.Release(e.Context()), nil)
	})
}

func TestIssueGivesNoTokenBeforeTheWaitIsOver(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.crash(1, "crashed")
		tok, err := e.guard(&engine.Options{NoWait: true}).Issue(e.Context(), stuckCounter{e.token(2)}, "job")
		e.is(err, engine.ErrLeaseHeld)
		e.deeplyEqual(tok, engine.Token{})
	})
}

func TestIssueExplainsItsRefusal(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(e.claimScope("job", 7), nil)
		claim, url := e.fence().Claim(), e.store.URL(jobFenceKey)
		issue := func(tok engine.Token, scope string) error {
			_, err := e.guard(nil).Issue(e.Context(), stuckCounter{tok}, scope)
			return err
		}
		reconcile := engine.Cure{Kind: engine.CureReconcile, Scope: "job"}
		e.refusedWhole(issue(e.token(5), "job"), engine.Refusal{
			Reason: engine.ErrIssuerRefuses, Key: jobFenceKey, URL: url, Claim: claim, Detail: "rolled back", Cures: []engine.Cure{reconcile},
			Offered: engine.Record{Issuer: jobIssuerID, Scope: "job", Number: 5, Sequence: 1},
		})
		e.refusedWhole(issue(e.scopeToken(jobIssuerID, "job", 8, ""), "job"), engine.Refusal{ // a conversion that did not finish
			Reason: engine.ErrIssuerRefuses, URL: url, Detail: "its counter is not",
			Cures: []engine.Cure{{Kind: engine.CureMakeExclusive, Scope: "job", Root: "s3://mem/"}, reconcile},
		})
		foreign := issue(e.scopeToken(engine.IssuerID{2}, "job", 8, "s3://mem/"), "job")
		e.deeplyEqual(wantRefusal(e.T, foreign, engine.ErrIssuerMismatch).Cures, []engine.Cure{
			{Kind: engine.CureOtherIssuer},
			{Kind: engine.CureReconcileGone, Scope: "job", Issuer: jobIssuerID},
		})
		e.is(issue(e.scopeToken(jobIssuerID, "other", 8, "s3://mem/"), "job"), engine.ErrInvalid)
		e.is(issue(e.oldToken(8), "a job"), engine.ErrInvalid)
	})
}

// Repeated requests must not advance a counter that has gone back until it passes the claim.
func TestIssueGivesTheClaimToACounterThatChecksIt(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		counter := &checkingCounter{stuckCounter: stuckCounter{e.token(7)}}
		_, unclaimed := e.guard(nil).Issue(e.Context(), counter, "job")
		claim := e.fence().Claim()
		counter.tok = e.token(8)
		_, claimed := e.guard(nil).Issue(e.Context(), counter, "job")
		e.is(errors.Join(unclaimed, claimed), nil)
		e.deeplyEqual(&counter.claim, claim)
	})
}

func TestIssueChecksTheNameBeforeAnyRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.denyUnder("head", "")
		_, err := e.guard(nil).Issue(e.Context(), stuckCounter{e.oldToken(8)}, "night ly")
		e.is(err, engine.ErrInvalid)
	})
}

func TestIssueRefusesATokenOfAnotherScope(t *testing.T) {
	withoutScopes(t, "without a claim", func(e *exclusiveFixture) {
		_, err := e.guard(nil).Issue(e.Context(), stuckCounter{e.oldToken(8)}, "job")
		e.is(err, engine.ErrInvalid)
	})
}
