// Package preclaim lets the command claim an exclusive scope just before dirsync.Upload, without repeating requests.
// Programs have no such option, because a permit delays the next owner unless it is released.
package preclaim

import "context"

type (
	permitKey struct{}
	doneKey   struct{}
)

// WithPermit returns the context for an engine.Guard.Claim that writes will follow. If that claim has nothing to wait
// for, it takes their permit in the same swap.
func WithPermit(ctx context.Context) context.Context {
	return context.WithValue(ctx, permitKey{}, true)
}

// TakesPermit reports whether ctx comes from [WithPermit].
func TakesPermit(ctx context.Context) bool { return ctx.Value(permitKey{}) != nil }

// Done returns the context for a dirsync.Upload whose caller has just checked the prefix and claimed the scope,
// with the same Guard and token. The upload then does not read the fence before its first write.
func Done(ctx context.Context) context.Context { return context.WithValue(ctx, doneKey{}, true) }

// IsDone reports whether ctx comes from [Done].
func IsDone(ctx context.Context) bool { return ctx.Value(doneKey{}) != nil }
