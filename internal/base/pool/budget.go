package pool

import (
	"context"

	"golang.org/x/sync/semaphore"
)

// A Budget applies the size limit of [RunSized] to items that learn their size only after they have begun. Such
// items enter the adaptive window without a size, and reserve their bytes here. A nil Budget limits nothing.
type Budget struct{ free *semaphore.Weighted }

// NewBudget returns the Budget for a run with the concurrency n. It is nil unless the window is adaptive.
func NewBudget(n int) *Budget {
	if n > 0 {
		return nil
	}
	return &Budget{semaphore.NewWeighted(room)}
}

// A Reservation is one item's part of a [Budget]. The zero value holds nothing.
type Reservation struct {
	budget *Budget
	weight int64
}

// Reserve waits until an item of size bytes fits, and reports whether it had to wait. A negative size is unknown, and
// counts as large. The error is that of ctx.
func (b *Budget) Reserve(ctx context.Context, size int64) (r Reservation, waited bool, err error) {
	if size < 0 {
		size = large
	}
	return b.reserve(ctx, min(size, large))
}

// ReserveBuffer is [Budget.Reserve] for an item that holds all of its bytes in memory. Such items hold at most 32 MiB together,
// unless one alone is larger.
func (b *Budget) ReserveBuffer(ctx context.Context, size int64) (r Reservation, waited bool, err error) {
	return b.reserve(ctx, min(max(min(size, large), size/2), room))
}

func (b *Budget) reserve(ctx context.Context, weight int64) (r Reservation, waited bool, err error) {
	if b == nil {
		return r, false, nil
	}
	if waited = !b.free.TryAcquire(weight); waited {
		if err := b.free.Acquire(ctx, weight); err != nil {
			return r, true, err
		}
	}
	return Reservation{b, weight}, waited, nil
}

// Shrink releases what an item of size bytes does not need.
func (r *Reservation) Shrink(size int64) {
	if 0 <= size && size < r.weight {
		r.budget.free.Release(r.weight - size)
		r.weight = size
	}
}

// Release ends the reservation.
func (r *Reservation) Release() { r.Shrink(0) }
