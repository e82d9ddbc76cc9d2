package jobs

// This file takes the tokens of the Python package's Worker, which may be inside a run, and may get new access keys.

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// tokenChecks surround each request for a token.
type tokenChecks struct {
	// checkOuter refuses if a surrounding run or block has been replaced. [owner.Outer] says when to call it.
	checkOuter func(context.Context) error
	issued     func(engine.Token) // is called with each token
}

// take is [front.WorkerFields.AroundIssue].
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

// A namedScope opens its issuer at its first use, and so within an invocation's deadline.
type namedScope struct {
	name  string
	site  site.Site
	guard *engine.Guard
}

// Open implements [front.WorkerScope].
func (s namedScope) Open(ctx context.Context) (*engine.SharedScope, error) {
	iss, err := s.site.Issuer(ctx)
	if err != nil {
		return nil, err
	}
	return s.guard.OpenShared(ctx, iss, s.name)
}
