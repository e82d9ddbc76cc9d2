package sentinel

import "time"

// A TooEarlyError is the sentinel of a *guard.Refusal that has a PossibleFrom.
type TooEarlyError struct {
	// By is the time from the refusal until PossibleFrom, both on the store's clock.
	By time.Duration
}

func (e TooEarlyError) Error() string { return "too early by " + e.By.String() }
