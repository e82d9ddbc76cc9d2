package owner

// This file adapts this package's sources of tokens to [engine.Guard.Issue], the only call that checks a token
// against the scope fence.

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// issueFunc is the engine.Issuer of one scope.
type issueFunc func(context.Context) (engine.Token, error)

// Issue implements engine.Issuer.
func (f issueFunc) Issue(ctx context.Context, _ string) (engine.Token, error) { return f(ctx) }

// issued is the result of an issuer that has already been asked. It lets a Guard check that result without
// taking another number.
type issued struct {
	token engine.Token
	err   error
}

// Issue implements engine.Issuer.
func (i issued) Issue(context.Context, string) (engine.Token, error) { return i.token, i.err }
