package front

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// A WorkerScope opens the scope of a worker.Worker that has no issuer.
type WorkerScope interface {
	// Open returns the source of the scope's tokens. Only its first call normally sends requests.
	Open(ctx context.Context) (*engine.SharedScope, error)
}

// WorkerFields is the private field of a worker.Worker.
type WorkerFields struct {
	Pace Pace
	// Scope is nil if the worker opens its scope with its issuer.
	Scope WorkerScope
	// AroundIssue, unless nil, surrounds each request for a token.
	AroundIssue func(ctx context.Context, issue func() (engine.Token, error)) (engine.Token, error)
}

// A Pace divides an invocation's time among the messages of a standard
// SQS queue: it calls handle for one message, or fails the message without starting it. ctx has the deadline of the
// whole batch, and last reports whether no other message follows.
type Pace func(ctx context.Context, last bool, handle func(context.Context) error) error
