package supervise

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

// echo is the time in which a second INT is treated as a copy of the first. Wrappers such as timeout
// and npm pass on a signal that their command has got already.
const echo = time.Second

// gotInterrupt is set before INT ends a context of [Interruptible].
var gotInterrupt atomic.Bool

// supervising is set during [Run]. A HUP is then the job's, which may take it as a request to reload.
var supervising atomic.Bool

// Interruptible returns a context that ends when the process is asked to stop. The request may
// arrive any number of times, since a process that is killed makes the next owner wait. Only a
// second Ctrl-C kills.
func Interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	interrupts := make(chan os.Signal, 1)
	others := make(chan os.Signal, maxWaiting)
	signal.Notify(interrupts, os.Interrupt)
	signal.Notify(others, unlessIgnored(syscall.SIGTERM, syscall.SIGHUP)...)
	go func() {
		for s := range others {
			if s != syscall.SIGHUP || !supervising.Load() {
				cancel()
				return
			}
		}
	}()
	interrupted := func() {
		gotInterrupt.Store(true)
		cancel()
	}
	go catchFirst(interrupts, interrupted, signal.Stop)
	// Writing to a closed pipe then returns an error instead of killing the process
	// before it cleans up. Child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return ctx, cancel
}

// catchFirst cancels at the first interrupt, and stops catching them once the [echo] period has passed.
func catchFirst(interrupts chan os.Signal, cancel func(), stopCatching func(chan<- os.Signal)) {
	<-interrupts
	cancel()
	time.Sleep(echo)
	stopCatching(interrupts)
}

// interruptIgnored is set in the background jobs of a script, among others.
var interruptIgnored = signal.Ignored(os.Interrupt)

// KeepIgnored ignores INT again if the process was started so, for the commands that it starts to
// inherit. An ignored HUP is never caught. Go's runtime forgets whether any other signal was ignored.
func KeepIgnored() {
	if interruptIgnored {
		signal.Ignore(os.Interrupt)
	}
}

func unlessIgnored(signals ...os.Signal) []os.Signal {
	return slices.DeleteFunc(signals, signal.Ignored)
}
