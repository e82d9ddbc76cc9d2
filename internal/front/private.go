package front

import "context"

// Private adds a field that programs can't reach to a public struct, which embeds it under an unexported alias.
type Private[T any] struct{ value T }

func (p *Private[T]) private() *T { return &p.value }

// Field returns the address of the field that [Private] has added to the struct at s.
func Field[T any](s interface{ private() *T }) *T { return s.private() }

// Lookup returns the field that [Private] has added to the struct at s, or to one that it embeds. Without such a
// field, it returns the zero value.
func Lookup[T any](s any) (value T) {
	if has, ok := s.(interface{ private() *T }); ok {
		value = *has.private()
	}
	return value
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

// Unclaimed is the private field of issuer.LeaseOptions. If it is set, Acquire leaves the claim to its caller. Programs
// have no such option, because a read before the claim can lose an update.
type Unclaimed bool
