package pool

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// ErrGaveUp is part of the error of a call that has used up its attempts.
var ErrGaveUp = errors.New("gave up")

// A StoreResult is the result of an item that sends requests to a store. [Run] uses such results to detect an
// outage, in which every remaining item would use up its own attempts.
type StoreResult interface {
	// StoreResult reports whether the store has done the item's work, and the item's error.
	StoreResult() (done bool, err error)
}

// maxGiveUps is how many items may use up their attempts before another succeeds. It is more than one, because a
// store may fail for only a few keys.
const maxGiveUps = 8

var errOutage = fmt.Errorf("stopped, because %d objects in a row used up their attempts: repeat the command when the store is available", maxGiveUps)

// A breaker is a circuit breaker that stays open. It is safe for concurrent use.
type breaker struct {
	giveUps atomic.Int64
	open    atomic.Bool
}

func (b *breaker) note(result any) {
	r, ok := result.(StoreResult)
	if !ok {
		return
	}
	switch done, err := r.StoreResult(); {
	case done:
		b.giveUps.Store(0)
	case errors.Is(err, ErrGaveUp) && b.giveUps.Add(1) >= maxGiveUps:
		b.open.Store(true)
	}
}

func (b *breaker) err() error {
	if b.open.Load() {
		return errOutage
	}
	return nil
}
