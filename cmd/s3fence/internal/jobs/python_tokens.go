package jobs

// This file takes the tokens of the Python package's Worker, which may be inside a run, and may get new access keys.

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
)

// tokenChecks surround each request for a token.
type tokenChecks struct {
	// checkOuter refuses if a surrounding run or block has been replaced. [owner.Outer] says when to call it.
	checkOuter func(context.Context) error
	issued     func(engine.Token) // is called with each token
}

func (c tokenChecks) take(ctx context.Context, issue func() (engine.Token, error)) (engine.Token, error) {
	if err := c.checkOuter(ctx); err != nil {
		return engine.Token{}, err
	}
	tok, err := issue()
	if err != nil {
		return engine.Token{}, err
	}
	c.issued(tok)
	if err := c.checkOuter(ctx); err != nil {
		return engine.Token{}, err
	}
	return tok, nil
}

// A checkedScope is the scope of a Worker that was given only a URL.
type checkedScope struct {
	front.WorkerScope
	checks tokenChecks
}

// Open implements [front.WorkerScope].
func (s checkedScope) Open(ctx context.Context) (front.WorkerTokens, error) {
	tokens, err := s.WorkerScope.Open(ctx)
	if err != nil {
		return nil, err
	}
	return checkedTokens{tokens, s.checks}, nil
}

type checkedTokens struct {
	front.WorkerTokens
	checks tokenChecks
}

// Issue implements [front.WorkerTokens].
func (t checkedTokens) Issue(ctx context.Context) (engine.Token, error) {
	return t.checks.take(ctx, func() (engine.Token, error) { return t.WorkerTokens.Issue(ctx) })
}

// IssueFor implements [front.WorkerTokens].
func (t checkedTokens) IssueFor(ctx context.Context, event string) (tok engine.Token, forget func(context.Context) error, err error) {
	tok, err = t.checks.take(ctx, func() (tok engine.Token, err error) {
		tok, forget, err = t.WorkerTokens.IssueFor(ctx, event)
		return tok, err
	})
	return tok, forget, err
}

// A lazyIssuer opens the issuer of a named worker at its first use, and so within an invocation's deadline.
type lazyIssuer struct {
	private.Value[engine.WorkerTable] // that of the issuer, once it is open

	opened sync.Once
	site   site.Site
	checks tokenChecks
}

func (l *lazyIssuer) open(ctx context.Context) (engine.EventIssuer, error) {
	iss, err := l.site.Issuer(ctx)
	if err != nil {
		return nil, err
	}
	if iss, ok := iss.(engine.EventIssuer); ok {
		l.opened.Do(func() { *private.Field(l) = private.Lookup[engine.WorkerTable](iss) })
		return iss, nil
	}
	return nil, usage.Errorf("a Worker needs a counter in DynamoDB, but S3FENCE_ISSUER is %s: set it to dynamodb://TABLE", l.site.Counters)
}

// Issue implements [engine.Issuer].
func (l *lazyIssuer) Issue(ctx context.Context, scope string) (engine.Token, error) {
	return l.take(ctx, func(iss engine.EventIssuer) (engine.Token, error) { return iss.Issue(ctx, scope) })
}

// IssueAfter implements [engine.Issuer].
func (l *lazyIssuer) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return l.take(ctx, func(iss engine.EventIssuer) (engine.Token, error) { return iss.IssueAfter(ctx, claim) })
}

// IssueFor implements [engine.EventIssuer].
func (l *lazyIssuer) IssueFor(ctx context.Context, scope, event string) (engine.Token, error) {
	return l.take(ctx, func(iss engine.EventIssuer) (engine.Token, error) { return iss.IssueFor(ctx, scope, event) })
}

func (l *lazyIssuer) take(ctx context.Context, issue func(engine.EventIssuer) (engine.Token, error)) (engine.Token, error) {
	return l.checks.take(ctx, func() (engine.Token, error) {
		iss, err := l.open(ctx)
		if err != nil {
			return engine.Token{}, err
		}
		return issue(iss)
	})
}
