// Package claimlater lets s3fence's own packages call engine.Guard.Issue or issuer.Acquire without their claim. They
// claim later, before they read, or not at all if the token is only for a dry run. Programs have no such option,
// because a read before the claim can lose an update.
package claimlater

import "context"

type key struct{}

// With returns the context for a call that does not claim.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// In reports whether ctx comes from [With].
func In(ctx context.Context) bool { return ctx.Value(key{}) != nil }
