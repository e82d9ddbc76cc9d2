package issuersuite

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// reconciler returns a new client if the issuer can reconcile, which is optional.
func (h Harness) reconciler(t *testing.T) issuer.Reconciler {
	t.Helper()
	r, ok := h.Open(t).(issuer.Reconciler)
	if !ok {
		t.Skip("left out: the issuer is not a Reconciler")
	}
	return r
}

func reconcile(t *testing.T, r issuer.Reconciler, scope string, o issuer.ReconcileOptions) issuer.Reconciled {
	t.Helper()
	got, err := r.Reconcile(t.Context(), scope, o)
	if err != nil {
		t.Fatalf("reconcile %+v: %v", o, err)
	}
	return got
}

// reconcile raises a counter, and never lowers it.
func (h Harness) reconcile(t *testing.T) {
	r := h.reconciler(t)
	iss := h.Open(t)
	scope := h.scope(t, iss)
	id := issue(t, iss, scope).Issuer()
	shared := h.MadeOnUse // such an issuer creates the counter of a shared scope

	for _, dry := range []bool{true, false} {
		got := reconcile(t, r, scope, issuer.ReconcileOptions{AtLeast: 100, DryRun: dry})
		if !got.Changed || got.Moved || got.Before == nil ||
			*got.Before != (issuer.Counter{Issuer: id, Number: 1, Shared: shared}) || got.After != (issuer.Counter{Issuer: id, Number: 100, Shared: shared}) {
			t.Errorf("dry run %v, from 1 to 100: before %v, %+v", dry, got.Before, got)
		}
	}
	if tok := issue(t, iss, scope); tok.Number() != 101 || tok.Issuer() != id {
		t.Errorf("after it was raised to 100: %s", tok)
	}
	for _, least := range []int64{0, 5, 101} {
		if got := reconcile(t, r, scope, issuer.ReconcileOptions{AtLeast: least, Issuer: id}); got.Changed || got.After.Number != 101 {
			t.Errorf("at 101, to at least %d: %+v", least, got)
		}
	}

	// New clients see a changed id. Changing the id never lowers the number.
	other := engine.IssuerID{1, 2, 3}
	got := reconcile(t, r, scope, issuer.ReconcileOptions{AtLeast: 50, Issuer: other})
	if !got.Changed || got.Before.Issuer != id || got.After != (issuer.Counter{Issuer: other, Number: 101, Shared: shared}) {
		t.Errorf("to another issuer id: %+v", got)
	}
	if tok := issue(t, h.Open(t), scope); tok.Number() != 102 || tok.Issuer() != other {
		t.Errorf("with another issuer id: %s", tok)
	}
	if tok, err := r.(engine.Issuer).Issue(t.Context(), scope); err != nil || tok.Number() != 103 {
		t.Errorf("by the client that reconciled: %s, %v", tok, err)
	}

	// A missing counter is recreated if its id is known.
	gone := scope + "/gone"
	if _, err := r.Reconcile(t.Context(), gone, issuer.ReconcileOptions{AtLeast: 7}); !errors.Is(err, engine.ErrIssuerRefuses) {
		t.Errorf("no counter, no id: %v", err)
	}
	for _, dry := range []bool{true, false} {
		got := reconcile(t, r, gone, issuer.ReconcileOptions{AtLeast: 7, Issuer: other, DryRun: dry})
		if !got.Changed || got.Before != nil || got.After != (issuer.Counter{Issuer: other, Number: 7}) {
			t.Errorf("dry run %v, no counter: %+v", dry, got)
		}
	}
	if tok := issue(t, h.Open(t), gone); tok.Number() != 8 || tok.Issuer() != other {
		t.Errorf("made again: %s", tok)
	}

	for _, o := range []issuer.ReconcileOptions{{AtLeast: -1}, {AtLeast: math.MaxInt64}} {
		if _, err := r.Reconcile(t.Context(), scope, o); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	if _, err := r.Reconcile(t.Context(), "a b", issuer.ReconcileOptions{}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("invalid scope: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Reconcile(ctx, scope, issuer.ReconcileOptions{AtLeast: 1000}); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
	if tok := issue(t, h.Open(t), scope); tok.Number() != 104 {
		t.Errorf("after all that was refused: %s", tok)
	}
}

// reconcileUnderIssuers raises a counter that others take numbers from.
func (h Harness) reconcileUnderIssuers(t *testing.T) {
	r := h.reconciler(t)
	first := h.Open(t)
	scope := h.scope(t, first)
	stop := make(chan struct{})
	// Callers that never pause can keep a locking issuer from reconciling for seconds.
	allowance := make(chan struct{}, 64)
	taken := make([][]int64, 4)
	var wg sync.WaitGroup
	for i := range taken {
		iss := first
		if i%2 == 0 {
			iss = h.Open(t)
		}
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-allowance:
				}
				tok, err := iss.Issue(t.Context(), scope)
				if err != nil {
					t.Errorf("caller %d: %v", i, err)
					return
				}
				taken[i] = append(taken[i], tok.Number())
			}
		})
	}
	for least := int64(1000); least <= 10_000; least += 1000 {
		for range cap(allowance) - len(allowance) {
			allowance <- struct{}{}
		}
		if got, err := r.Reconcile(t.Context(), scope, issuer.ReconcileOptions{AtLeast: least}); err != nil || got.After.Number < least {
			t.Errorf("raise to %d: %+v, %v", least, got, err)
		}
		if tok := issue(t, h.Open(t), scope); tok.Number() <= least {
			t.Errorf("%s after the counter was raised to %d", tok, least)
		}
	}
	close(stop)
	wg.Wait()
	distinct(t, taken)
}
