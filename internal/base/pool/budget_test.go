package pool

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(0)
		reserve := func(size int64, wantWait bool) Reservation {
			t.Helper()
			r, waited, err := b.Reserve(t.Context(), size)
			if err != nil || waited != wantWait {
				t.Fatalf("%d bytes: waited: %t, %v", size, waited, err)
			}
			return r
		}
		unknown := reserve(-1, false)
		huge := reserve(1<<40, false)
		for range Start - 2 {
			reserve(large, false)
		}
		huge.Shrink(1 << 30)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		none, _, err := b.Reserve(ctx, 1)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a full budget: %v", err)
		}
		none.Release()

		unknown.Shrink(1)
		reserve(large-1, false)
		time.AfterFunc(time.Second, huge.Release)
		reserve(large, true)
	})
}

func TestFixedConcurrencyHasNoBudget(t *testing.T) {
	b := NewBudget(1)
	for range 2 * Start {
		r, waited, err := b.Reserve(t.Context(), large)
		if err != nil || waited {
			t.Fatalf("waited: %t, %v", waited, err)
		}
		defer r.Release()
	}
}
