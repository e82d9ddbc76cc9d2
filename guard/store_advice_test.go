package guard_test

import (
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/storefault"
)

// advises checks that err refuses the store with this advice.
func (e *estate) advises(err error, advice string) *guard.Refusal {
	e.Helper()
	r := wantRefusal(e.T, err, guard.ErrStoreUnsafe)
	e.deeplyEqual(r.Cures, []guard.Cure{{Kind: guard.CureOtherStore, URL: "s3://mem", Advice: advice}})
	return r
}

func TestAdviceAfterAFailedProof(t *testing.T) {
	inEstate(t, func(e *estate) {
		_, err := e.profiled(guard.Profile{Bucket: "mem", Failed: []string{"create-race"}}).Claim(e.Context(), e.token(1), nil)
		e.advises(err, storefault.Races)
		failed := []string{"limit-silent-body"}
		_, err = e.profiled(guard.Profile{Pass: true, LimitedWritesFailed: failed}).Claim(e.Context(), e.token(1), nil)
		e.advises(err, storefault.Advice(failed))
	})
}

func TestAdviceWhenAnUnchangedFenceIsRefused(t *testing.T) {
	for _, answer := range []error{guard.ErrPreconditionFailed, guard.ErrNotFound} {
		inEstate(t, func(e *estate) {
			e.store.Before = always("put", answer)
			_, err := e.guard(nil).Claim(e.Context(), e.token(1), nil)
			e.is(err, answer)
			r := e.advises(err, storefault.Refuses)
			e.deeplyEqual([]string{r.Key, r.URL, r.Detail}, []string{estateFence, e.store.URL(estateFence), storefault.RefusesDetail})
		})
	}
}

func TestAdviceWhenAnUnchangedObjectIsRefused(t *testing.T) {
	inEstate(t, func(e *estate) {
		e.store.Before = always("put", guard.ErrPreconditionFailed)
		_, err := newGuard(e.store).Put(e.Context(), token(e.T, 1), "k", guard.Bytes(nil), nil)
		e.advises(err, storefault.Refuses)
	})
}
