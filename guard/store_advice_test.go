package guard_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/internal/storefault"
)

// advises checks that err refuses the store with this advice.
func (e *estate) advises(err error, advice ...string) *guard.Refusal {
	e.Helper()
	r := wantRefusal(e.T, err, guard.ErrStoreUnsafe)
	var want []guard.Cure
	for _, line := range advice {
		want = append(want, guard.Cure{Kind: guard.CureOtherStore, URL: "s3://mem", Advice: line})
	}
	e.deeplyEqual(r.Cures, want)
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
			r := e.advises(err, storefault.ForRefusal(e.store.URL(estateFence), `"e"`, errors.Is(answer, guard.ErrNotFound))...)
			e.deeplyEqual([]string{r.Key, r.URL, r.Detail}, []string{estateFence, e.store.URL(estateFence), storefault.RefusesDetail})
		})
	}
}

func TestAdviceWhenAnUnchangedObjectIsRefused(t *testing.T) {
	for _, answer := range []error{guard.ErrPreconditionFailed, guard.ErrNotFound} { // a 404 for no object shows no split
		inEstate(t, func(e *estate) {
			e.store.Before = always("put", answer)
			_, err := newGuard(e.store).Put(e.Context(), token(e.T, 1), "k", guard.Bytes(nil), nil)
			e.advises(err, storefault.ForRefusal("s3://mem/k", `"e"`, false)...)
		})
	}
}

// Only a 404 makes a split the likelier cause.
func TestAdviceWhenAReplacementIsRefused(t *testing.T) {
	inEstate(t, func(e *estate) {
		mustPut(e.T, newGuard(e.store), 1, "k", "first", nil)
		e.store.Before = always("put", guard.ErrPreconditionFailed)
		_, err := newGuard(e.store).Put(e.Context(), token(e.T, 2), "k", guard.Bytes(nil), &guard.PutOptions{AcceptRepeatableETag: true})
		e.advises(err, storefault.ForRefusal("s3://mem/k", `"e"`, false)...)
	})
}

// A store that refuses a swap because a rival has changed the fence is right, however often that happens.
func TestLostRacesForAFenceAreNoFaultOfTheStore(t *testing.T) {
	inEstate(t, func(e *estate) {
		const races = 12
		var rivals int64
		var rivalClaims atomic.Bool
		e.store.Before = func(op, key string) error {
			if op != "put" || key != estateFence || rivals == races || rivalClaims.Swap(true) {
				return nil
			}
			defer rivalClaims.Store(false)
			rivals++
			return e.claimScope("job", rivals)
		}
		e.is(e.claimScope("job", 100), nil)
		e.deeplyEqual(rivals, int64(races))
	})
}

// A splitStore has objects that are split over its drives. Every third read shows another ETag, and
// it answers every PUT with 404.
type splitStore struct {
	*mems3.Store
	reads int
}

func (s *splitStore) either(obj guard.Object) guard.Object {
	if s.reads++; s.reads%3 == 0 {
		obj.ETag = `"former"`
	}
	return obj
}

func (s *splitStore) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	obj, r, err := s.Store.Get(ctx, key, o)
	return s.either(obj), r, err
}

func (s *splitStore) Head(ctx context.Context, key string, o guard.HeadOptions) (guard.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	return s.either(obj), err
}

func (*splitStore) Put(context.Context, string, guard.PutRequest) (guard.PutResult, error) {
	return guard.PutResult{}, guard.ErrNotFound
}

func TestAdviceForASplitObject(t *testing.T) {
	inEstate(t, func(e *estate) {
		heals := func(err error, key string) {
			e.Helper()
			first := wantRefusal(e.T, err, guard.ErrStoreUnsafe).Cures[0]
			if !strings.HasSuffix(first.Advice, "mc admin heal ALIAS/mem/"+key) {
				e.Errorf("the first advice for %s is %q", key, first.Advice)
			}
		}
		e.is(e.put(e.session(e.guard(nil), 1), "out/k", "first"), nil)
		_, err := guard.New(&splitStore{Store: e.store}, nil).Claim(e.Context(), e.token(2), nil)
		heals(err, estateFence)

		_, err = newGuard(e.store).Put(e.Context(), token(e.T, 1), "k", guard.Bytes(nil), nil)
		e.is(err, nil)
		_, err = newGuard(&splitStore{Store: e.store}).Put(e.Context(), token(e.T, 2), "k", guard.Bytes(nil), &guard.PutOptions{AcceptRepeatableETag: true})
		heals(err, "k")
	})
}
