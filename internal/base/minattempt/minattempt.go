// Package minattempt completes an engine.Floor that a user has typed, such as 42.2. Whether the part after the dot is
// a sequence or a build's attempt depends on the object that is read. A Floor has no field for an attempt, so that
// travels in the context.
package minattempt

import "context"

type key struct{}

// With returns the context for reads that require this attempt of their floor's build in a numbered scope.
func With(ctx context.Context, n int64) context.Context { return context.WithValue(ctx, key{}, n) }

// Of returns the attempt from [With], or 0.
func Of(ctx context.Context) int64 {
	n, _ := ctx.Value(key{}).(int64)
	return n
}
