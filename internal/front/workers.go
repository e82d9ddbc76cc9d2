package front

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// A WorkerScope is the scope of a worker.Worker that was given a URL. It takes the place of the issuer and the scope's name.
type WorkerScope interface {
	// ParseInputs returns the bucket and the key prefix of the inputs at url, if the workers can follow their changes.
	ParseInputs(url string) (bucket, prefix string, err error)
	// ShowURL replaces the scope's internal name in the text of err.
	ShowURL(err error) error
	// Open returns the source of the scope's tokens. Only its first call normally sends requests.
	Open(ctx context.Context) (*engine.SharedScope, error)
}

// WorkerFields is the private field of a worker.Worker.
type WorkerFields struct {
	Pace Pace
	// Scope is nil for a named scope.
	Scope WorkerScope
}

// A Pace divides an invocation's time among the messages of a standard
// SQS queue: it calls handle for one message, or fails the message without starting it. ctx has the deadline of the
// whole batch, and last reports whether no other message follows.
type Pace func(ctx context.Context, last bool, handle func(context.Context) error) error
