package main

import (
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
)

// waiting explains why a write takes minutes, and shows the remaining time on a terminal.
func (s *streams) waiting(w engine.Waiting) {
	if !s.quiet {
		s.sayWaiting(w)
		s.terminal.CountDown(w)
	}
}

func (s *streams) sayWaiting(w engine.Waiting) {
	verdict := "so nothing needs doing"
	if left := time.Until(s.timeoutAt); 0 < left && left < w.For {
		verdict = "but --timeout may stop this command first"
	}
	end := ""
	if !w.Until.IsZero() {
		end = "; this ends by itself at " + owner.TimeOfDay(w.Until) + " at the latest, " + verdict
	}
	fmt.Fprintf(s.stderr, "s3fence: %s: %s: waiting up to %s, until every older request has expired (--no-wait refuses instead)%s\n",
		console.Printable(w.URL), w.Why, w.For.Round(time.Second), end)
}

// handOverTime is how long a previous owner that is alive usually takes to hand over, with a margin.
const handOverTime = 3 * time.Second

// waitingForOwner announces the wait for a previous owner's requests, which follows the claim. It does
// so even under -q, unless the wait is soon over, since nothing else explains those minutes.
func (a *streams) waitingForOwner(w engine.Waiting) {
	if !a.quiet {
		a.waited.Store(true)
		a.waiting(w)
		return
	}
	go func() {
		select {
		case <-w.Over:
		case <-time.After(handOverTime):
			a.waited.Store(true)
			a.sayWaiting(w)
		}
	}()
}

// released warns if permits or a lease were not released. That costs only a wait, so it does not
// change the exit code. But it is a failure, and the only sign of why the next owner waits, so -q does
// not hide it.
func (a *streams) released(ctx context.Context, err error) {
	if err != nil {
		engine.Loud(a.log).WarnContext(ctx, err.Error())
	}
}

// suggestExclusive warns, once in a command, that a shared scope has caused a tombstone or a wait.
func (a *streams) suggestExclusive(ctx context.Context, what string) {
	a.suggested.Do(func() {
		a.log.WarnContext(ctx, what+"; "+hint.Words(scope.CureSeeConversion))
	})
}

// The things that suggestExclusive warns about.
const (
	leftTombstone = "a delete in a shared scope leaves a tombstone, which readers without s3fence see as data"
	hadToWait     = "a write in a shared scope waits if its key recently had identical content or was just adopted, " +
		"unless KMS encrypts it (" + storefault.KMSReaders + ")"
)
