package engine

import (
	"errors"
	"testing"
)

// A fence that has had no owner has no claim, but the refusal must still name its counter.
func TestRefusalNamesTheCounterOfANewFence(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		err := h.admit(&ExclusiveScope{Scope: "job", Issuer: IssuerID{2}}, permitOwner)
		if r, ok := errors.AsType[*Refusal](err); !ok || r.Claim == nil || r.Claim.Issuer != (IssuerID{2}) {
			t.Errorf("got %#v", err)
		}
	})
}
