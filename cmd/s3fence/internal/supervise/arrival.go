package supervise

import (
	"os"
	"os/signal"
	"time"
)

// An arrival is a signal and the time at which we got it. Signals are passed on one at a time, so its
// turn may come much later.
type arrival struct {
	signal os.Signal
	at     time.Time
}

// spread is how long a sender may take between signalling us and signalling the command's processes. A
// signal that is for us alone is passed on that much later.
const spread = 250 * time.Millisecond

// maxWaiting is how many signals can wait for their turn.
const maxWaiting = 64

// catchForwarded catches the signals that we pass on, until stop is called.
func catchForwarded() (arrivals chan arrival, stop func()) {
	caught := make(chan os.Signal, maxWaiting)
	arrivals = make(chan arrival, maxWaiting)
	signal.Notify(caught, forwarded()...)
	go func() {
		for s := range caught {
			enqueue(arrivals, arrival{s, time.Now()})
		}
	}()
	return arrivals, func() {
		signal.Stop(caught)
		close(caught)
	}
}

// enqueue drops a signal if the queue is full, as package signal does.
func enqueue(queue chan<- arrival, a arrival) {
	select {
	case queue <- a:
	default:
	}
}
