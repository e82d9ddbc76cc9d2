package engine

import (
	"testing"
	"time"
)

// Staged bytes are kept as long as another completion may succeed.
func TestWhenStagedBytesAreKept(t *testing.T) {
	own, newer := Record{Number: 1}, Record{Number: 2}
	for name, tt := range map[string]struct {
		err  error
		kept bool
	}{
		"success":                 {nil, false},
		"an outage":               {&gaveUp{10, errDown}, true},
		"denied":                  {ErrDenied, true},
		"denied, in a refusal":    {&Refusal{Reason: ErrStoreUnsafe, Err: ErrDenied}, true},
		"another ETag":            {noRetry(ErrPreconditionFailed), false},
		"a later sequence":        {&Refusal{Reason: ErrStale, Offered: own, Held: &own}, true},
		"the same sequence":       {&Refusal{Reason: ErrReplayed, Offered: own, Held: &own}, true},
		"applied and overwritten": {&Refusal{Reason: ErrStale, Offered: own, Held: &own, MayHaveApplied: true}, false},
		"a newer write":           {&Refusal{Reason: ErrStale, Offered: own, Held: &newer}, false},
		"a newer claim":           {&Refusal{Reason: ErrStale, Offered: own, Held: &own, Claim: &newer}, false},
		"stale without a record":  {&Refusal{Reason: ErrStale, Offered: own}, false},
		"it exists":               {&Refusal{Reason: ErrExists, Offered: own, Held: &own}, false},
		"in doubt":                {&Refusal{Reason: ErrOutcomeUnknown}, true},
		"possible later":          {&Refusal{Reason: ErrLeaseHeld, PossibleFrom: time.Unix(1, 0)}, true},
	} {
		if got := mayComplete(tt.err); got != tt.kept {
			t.Errorf("%s: kept: %t", name, got)
		}
	}
}
