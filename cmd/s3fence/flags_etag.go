package main

import (
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// etagFlags select what to do if identical content gets the same ETag again.
type etagFlags struct {
	waitFlags
	strict bool
}

func (e *etagFlags) add(c *command, accept *bool) {
	c.Flags().BoolVar(accept, "accept-repeatable-etag", false,
		"only for a shared scope on a store that can't reject expired requests, and for its folder markers: "+
			"replace objects anyway, at the risk that a paused older writer's If-Match succeeds when identical content is written again")
	c.Flags().BoolVar(&e.strict, "strict-etag", false, "replace an object only if its new ETag can never repeat, instead of relying on request expiry")
	e.waitFlags.add(c)
}

// check validates the flags and sets the corresponding options.
func (e *etagFlags) check(a *app, accept, strict *bool, wait *func(engine.Waiting)) error {
	if e.strict && *accept {
		return usage.Errorf("--strict-etag and --accept-repeatable-etag are mutually exclusive")
	}
	*strict = e.strict
	if !e.noWait {
		*wait = func(w engine.Waiting) {
			a.suggestExclusive(context.Background(), hadToWait)
			a.waiting(w)
		}
	}
	return nil
}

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
