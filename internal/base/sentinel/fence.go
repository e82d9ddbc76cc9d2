package sentinel

import "errors"

// ErrDamagedOwners is part of the error for a list of owners that was read, but does not parse.
var ErrDamagedOwners = errors.New("it is damaged; the next claim replaces it")

// A MisdatedFence is the [ErrBrokenFence] of a fence of which only the dates are wrong, as after a restore. F is
// *engine.ExclusiveScope, which this package can't import.
type MisdatedFence[F any] struct{ Fence F }

func (MisdatedFence[F]) Error() string { return ErrBrokenFence.Error() }

// Unwrap returns [ErrBrokenFence].
func (MisdatedFence[F]) Unwrap() error { return ErrBrokenFence }

// A LostWriter is the sentinel of a prefix that is refused because another scope has written there, and has lost
// its fence.
type LostWriter struct {
	// Scope is that scope, Home the root that had its fence, and Object a URL where it has or may have written.
	Scope, Home, Object string
	Numbered            bool
}

func (e LostWriter) Error() string { return "scope " + e.Scope + " has lost its fence" }
