package engine

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
)

// A number can be claimed only once, so a call that has only joined its claimant must not count as that claimant
// when its wait is refused.
func TestRefusedWaitShowsWhoOnlyJoinedANumber(t *testing.T) {
	for _, tt := range []struct {
		issuer          IssuerID
		number          int64
		claimed, joined bool
	}{{NumberedIssuer(), 5, false, true}, {NumberedIssuer(), 6, true, false}, {IssuerID{1}, 5, false, false}} {
		synctest.Test(t, func(t *testing.T) {
			tok := partialToken(tt.issuer, "job", tt.number, "s3://b/")
			h, err := New(swappingStore{}, &Options{NoWait: true}).holderOf(tok.Home(), tok.Scope())
			if err != nil {
				t.Fatal(err)
			}
			h.noteFence(&ExclusiveScope{Scope: "job", Issuer: tt.issuer, Number: 5, Date: permitDate(0), Quiet: permitDate(100)})
			var background sync.WaitGroup
			defer background.Wait()
			claimed, err := h.claimAndWait(t.Context(), tok, false, enterOptions{background: &background})
			if !errors.Is(err, ErrLeaseHeld) || claimed != tt.claimed || errors.As(err, new(joinError)) != tt.joined {
				t.Errorf("%+v: claimed %t, %#v", tt, claimed, err)
			}
		})
	}
}
