package engine

import (
	"context"
	"fmt"
)

// An Issuer is the source of tokens for its scopes. Each scope's numbers must come from a single
// durable counter, never from a clock or from process memory. The package issuersuite holds the
// conformance suite that every implementation must pass.
//
// A wrapper that overrides Issue must override IssueAfter too, which a Guard calls once the scope has been claimed.
// It must never cache or repeat a token. A lease that is taken through any wrapper of *issuer.S3 does not wait for
// its cancelled writes: see [Store.Drain].
type Issuer interface {
	// Issue takes the next number of scope: higher than every number that the scope ever issued to
	// anyone, whatever crashed in between. A lost response or a retry leaves a gap in the numbers, but
	// never repeats one.
	//
	// If the scope has no counter, or its counter can't be trusted (rolled back, recreated, counted in
	// two regions), the error is ErrIssuerRefuses. Any other error is a failure to reach the counter;
	// any token that was taken is never used.
	Issue(ctx context.Context, scope string) (Token, error)

	// IssueAfter is Issue for claim's scope, whose counter issued claim's number. It takes no number from a counter
	// that has claim's issuer id and is below that number. Such a counter was rolled back, and the error is
	// ErrIssuerRefuses. Repeated requests therefore can't advance it past the claim, and issue a number twice.
	IssueAfter(ctx context.Context, claim Record) (Token, error)
}

// An EventIssuer is an Issuer for workers that get events at least once.
type EventIssuer interface {
	Issuer
	// IssueFor returns the token of an event: a fresh one when the event is first seen, and
	// the same one on every redelivery, to any worker. A fresh number for an old event would
	// let its old output overwrite what newer events have written.
	IssueFor(ctx context.Context, scope, event string) (Token, error)
}

// Issue takes a token for scope from iss and checks it against the scope fence, which holds a number
// that the counter issued earlier. The error is [ErrIssuerRefuses] if the token is at or below that
// number, [ErrIssuerMismatch] if it is from another counter, and [ErrMissingToken] if the scope is
// numbered. Other errors come from the issuer or from reading the scope fence.
//
// In an exclusive scope, Issue also claims the scope, with the wait and the errors of [Guard.Claim]. So no
// previous owner can change an object that the program reads afterwards. Call [Guard.Release] after the last
// write, or the next owner waits for minutes. In a shared scope, Issue fences out nobody.
func (g *Guard) Issue(ctx context.Context, iss Issuer, scope string) (Token, error) {
	tok, err := g.IssueUnclaimed(ctx, iss, scope)
	if err != nil || tok.home == "" {
		return tok, err
	}
	if _, err := g.Claim(ctx, tok, nil); err != nil {
		return Token{}, err
	}
	return tok, nil
}

// IssueUnclaimed is [Guard.Issue] without its claim. The caller must claim before it reads, or it can lose an update.
func (g *Guard) IssueUnclaimed(ctx context.Context, iss Issuer, scope string) (Token, error) {
	tok, err := g.TakeToken(ctx, scope, func(ctx context.Context, claim *Record) (Token, error) {
		if claim == nil {
			return iss.Issue(ctx, scope)
		}
		return iss.IssueAfter(ctx, *claim)
	})
	if err == nil && tok.home == "" {
		g.issuers.Store(scope, iss)
	}
	return tok, err
}

// A TokenSource takes one token of a scope. claim is the scope fence's record, or nil if the scope was never claimed.
type TokenSource func(ctx context.Context, claim *Record) (Token, error)

// TakeToken is [Guard.IssueUnclaimed] for a source that is not an Issuer, such as a lease.
func (g *Guard) TakeToken(ctx context.Context, scope string, take TokenSource) (Token, error) {
	return g.issuing(ctx, scope, func(ctx context.Context) (Token, error) { return g.issue(ctx, scope, take) })
}

// IssueFor takes the token of an event from iss (see [EventIssuer]), without reading the scope
// fence: workers don't claim. Errors are the issuer's.
func (g *Guard) IssueFor(ctx context.Context, iss EventIssuer, scope, event string) (Token, error) {
	return g.issuing(ctx, scope, func(ctx context.Context) (Token, error) { return iss.IssueFor(ctx, scope, event) })
}

// issuing runs issue and reports it to the observer.
func (g *Guard) issuing(ctx context.Context, scope string, issue func(context.Context) (Token, error)) (Token, error) {
	ctx, ended := g.Observe(ctx, Operation{Op: OpIssue, Scope: scope})
	tok, err := issue(ctx)
	ended(Completion{Outcome: Issued, Token: tok, Err: err})
	return tok, err
}

func (g *Guard) issue(ctx context.Context, scope string, take TokenSource) (Token, error) {
	if err := CheckScope(scope); err != nil {
		return Token{}, err
	}
	// Read the fence before taking the token: a later claim may legitimately be higher.
	claim, err := g.latestScopeFence(ctx, scope)
	if err == nil {
		err = CheckLeft(claim)
	}
	if err != nil {
		return Token{}, err
	}
	if err := g.refuseNumbered(scope, claim); err != nil {
		return Token{}, err
	}
	tok, err := take(ctx, claim)
	if err != nil {
		return Token{}, err
	}
	exclusiveHere := g.knownExclusive(scope)
	switch {
	case tok.scope != scope:
		return Token{}, invalid("the issuer gave a token of scope %s for scope %s", tok.scope, scope)
	case tok.home == "" && exclusiveHere:
		return Token{}, &Refusal{
			Reason: ErrIssuerRefuses, URL: g.rootGuard.store.URL(ScopeFenceKey(g.options.Root, scope)),
			Detail: "the fence of scope " + scope + " is exclusive, but its counter is not",
			Cures:  []Cure{{Kind: CureMakeExclusive, Scope: scope, Root: g.Home()}, {Kind: CureReconcile, Scope: scope}},
		}
	case tok.home != "" && (tok.home != g.Home() || !exclusiveHere):
		// The fence is under another root, or lost. It is read after the token was issued, so it may
		// hold a higher number, which makes the token stale. It can't hold this token's number unless
		// the counter was rolled back.
		f, err := g.readExclusive(ctx, tok.home, scope)
		if err == nil {
			err = CheckLeft(f.Claim())
		}
		if err != nil {
			return Token{}, err
		}
		claim = f.Claim()
		if f.Number > tok.number {
			claim = nil
		}
	}
	if claim == nil {
		return tok, nil
	}
	key := ScopeFenceKey(g.options.Root, scope)
	r := &Refusal{
		Key: key, URL: g.rootGuard.store.URL(key), Claim: claim,
		Offered: Record{Issuer: tok.issuer, Scope: scope, Number: tok.number, Sequence: 1},
	}
	switch {
	case claim.Issuer != tok.issuer:
		r.Reason = ErrIssuerMismatch
		r.Cures = otherCounter(*claim)
	case tok.number <= claim.Number:
		r.Reason = ErrIssuerRefuses
		r.Detail = fmt.Sprintf("it issued %d, but %s was already issued and claimed: its counter was rolled back", tok.number, claim.Fence())
		r.Cures = []Cure{{Kind: CureReconcile, Scope: scope}}
	default:
		return tok, nil
	}
	return Token{}, r
}
