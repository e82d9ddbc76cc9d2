// Package writehook lets package worker take part in one write of package guard. The hook travels in
// the context, so that it reaches puts, deletes and publishes alike, and is no part of their API.
package writehook

import (
	"context"
	"log/slog"
)

// A Hook adds an entry to the metadata of a write in a shared scope, and may refuse that write. It
// can't allow what the write rule refuses.
type Hook struct {
	// Key is the key of the write. Other writes with the same context ignore the hook.
	Key string
	// Name and Value are the entry. It is left out if the metadata has no room for it.
	Name, Value string
	// Log gets the warning that the entry was left out.
	Log *slog.Logger
	// Allows gets the metadata of each observation that the write decides on, which is empty if there
	// is no object. If it returns false, the write is stale. It may be called from any goroutine.
	Allows func(metadata map[string]string) bool
}

type contextKey struct{}

// With returns a context that carries h.
func With(ctx context.Context, h *Hook) context.Context {
	return context.WithValue(ctx, contextKey{}, h)
}

// For returns the context's hook for a write of key, or nil.
func For(ctx context.Context, key string) *Hook {
	h, _ := ctx.Value(contextKey{}).(*Hook)
	if h == nil || h.Key != key {
		return nil
	}
	return h
}
