package owner

// This file adapts this package's sources of tokens to [guard.Guard.Issue], the only call that checks a token
// against the scope fence.

import (
	"context"

	"github.com/s3fence/s3fence/guard"
)

// issueFunc is the guard.Issuer of one scope.
type issueFunc func(context.Context) (guard.Token, error)

// Issue implements guard.Issuer.
func (f issueFunc) Issue(ctx context.Context, _ string) (guard.Token, error) { return f(ctx) }

// issued is the result of an issuer that has already been asked. It lets a Guard check that result without
// taking another number.
type issued struct {
	token guard.Token
	err   error
}

// Issue implements guard.Issuer.
func (i issued) Issue(context.Context, string) (guard.Token, error) { return i.token, i.err }
