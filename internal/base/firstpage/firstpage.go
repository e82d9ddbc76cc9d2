// Package firstpage lets a caller that expects to need only the first few entries of a listing say so. The
// hint travels in the context, because it crosses engine.Store. It changes the cost of a listing, but not its
// entries, so a store may ignore it.
package firstpage

import "context"

type limitKey struct{}

// WithLimit returns the context for a listing whose first page should have at most n entries.
func WithLimit(ctx context.Context, n int32) context.Context {
	return context.WithValue(ctx, limitKey{}, &n)
}

// Limit returns the limit from [WithLimit], or nil.
func Limit(ctx context.Context) *int32 {
	n, _ := ctx.Value(limitKey{}).(*int32)
	return n
}
