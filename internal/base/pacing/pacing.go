// Package pacing lets a binding replace the way in which package worker divides an invocation's time among the
// messages of a standard SQS queue. The worker's own policy assumes that a handler stops when its context ends.
package pacing

import "context"

// A Policy calls handle for one message, or fails the message without starting it. ctx has the deadline of the
// whole batch, and last reports whether no other message follows.
type Policy func(ctx context.Context, last bool, handle func(context.Context) error) error

type key struct{}

// With returns a context for an invocation that uses p.
func With(ctx context.Context, p Policy) context.Context { return context.WithValue(ctx, key{}, p) }

// Of returns the policy of ctx, or fallback if it has none.
func Of(ctx context.Context, fallback Policy) Policy {
	if p, ok := ctx.Value(key{}).(Policy); ok {
		return p
	}
	return fallback
}
