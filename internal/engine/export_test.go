package engine

import (
	"github.com/s3fence/s3fence/internal/base/rules"
)

// Q is how long a request can be applied, for external tests.
var Q = rules.StandardBounds().RequestLifetime()

// Exported returns what a user can see of r.
func Exported(r Refusal) Refusal {
	r.Cause = nil
	return r
}

// ForgetSiblings resets the cache of deep siblings to that of a new process.
func ForgetSiblings() { deepSiblings = new(siblingCache) }

// Undo is the fix for an own object that another tool has changed.
var Undo = undo
