package gateway

import (
	"errors"

	"github.com/s3fence/s3fence/guard"
)

// lateness returns [guard.ErrStale] or [guard.ErrLeaseLost] if err means that the writer is no
// longer the owner, and otherwise "". The response has it in the element Reason, since its code
// is also that of a program's own If-Match.
func lateness(err error) guard.Reason {
	r, _ := errors.AsType[*guard.Refusal](err)
	for r != nil && r.Reason == guard.ErrOutcomeUnknown {
		r, _ = errors.AsType[*guard.Refusal](r.Err)
	}
	switch {
	case r != nil && r.Reason == guard.ErrStale && bySameToken(r):
		return ""
	case errors.Is(err, guard.ErrStale):
		return guard.ErrStale
	case errors.Is(err, guard.ErrLeaseLost):
		return guard.ErrLeaseLost
	}
	return ""
}
