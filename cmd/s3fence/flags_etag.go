package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/guard"
)

// timeLimitedJSON is what a proof found about time-limited requests. Both fields are
// absent if some of the tests did not run. TimeLimitedProven is set if they were kept from
// an earlier run.
type timeLimitedJSON struct {
	TimeLimited       bool      `json:"time_limited,omitempty"`
	TimeLimitedFailed []string  `json:"time_limited_failed,omitempty"`
	TimeLimitedProven time.Time `json:"time_limited_proven,omitzero"`
	// The same for the creates and deletes of exclusive scopes.
	LimitedWrites       bool     `json:"limited_writes,omitempty"`
	LimitedWritesFailed []string `json:"limited_writes_failed,omitempty"`
}

func timeLimitedOf(p guard.Profile) timeLimitedJSON {
	return timeLimitedJSON{p.TimeLimited, p.TimeLimitedFailed, p.TimeLimitedProven, p.LimitedWrites, p.LimitedWritesFailed}
}

// replacing describes how small objects are replaced in a bucket that passes.
func (j doctorJSON) replacing() string {
	earlier := ""
	if t := j.TimeLimitedProven; !t.IsZero() {
		earlier = " (tested " + t.Format(time.RFC3339) + ")"
	}
	switch kms := j.ETagKinds["aws:kms"] == guard.ETagUnique; {
	case j.UniqueETags:
		return "small objects can be replaced safely, because every write gets an ETag of its own"
	case j.TimeLimited:
		return "small objects can be replaced safely, because the store refuses late requests" + earlier
	default:
		how, limits := "", "time limits were not tested"
		if kms {
			how = " without --sse aws:kms"
		}
		if len(j.TimeLimitedFailed) > 0 {
			limits = "the store fails " + strings.Join(j.TimeLimitedFailed, ", ") + earlier
		}
		return "small objects cannot be replaced" + how + ", because the same bytes get the same ETag again; " + limits
	}
}

// exclusive says whether a bucket that passes can hold exclusive scopes.
func (j doctorJSON) exclusive() string {
	switch {
	case j.LimitedWrites:
		return "exclusive scopes are possible, because the store refuses late creates and deletes"
	case len(j.LimitedWritesFailed) > 0:
		return "exclusive scopes are not possible, because the store fails " + strings.Join(j.LimitedWritesFailed, ", ")
	}
	return "exclusive scopes need a run without --quick, with permission to delete"
}

// etagFlags select what to do if the same bytes get the same ETag again.
type etagFlags struct {
	waitFlags
	strict bool
}

func (e *etagFlags) add(f *pflag.FlagSet, accept *bool) {
	f.BoolVar(accept, "accept-repeatable-etag", false, "only for stores that can't refuse late requests: replace anyway, although a paused older writer's If-Match could match the same bytes again")
	f.BoolVar(&e.strict, "strict-etag", false, "replace only if the new ETag can't come back: no time-limited requests")
	e.waitFlags.add(f)
}

// check validates the flags and sets the corresponding options.
func (e *etagFlags) check(a *app, accept, strict *bool, wait *func(guard.Waiting)) error {
	if e.strict && *accept {
		return usagef("--strict-etag and --accept-repeatable-etag are mutually exclusive")
	}
	*strict = e.strict
	if !e.noWait {
		*wait = a.waiting
	}
	return e.start(a)
}

// waiting explains why a write takes minutes, and shows the remaining time on a terminal.
func (con *console) waiting(w guard.Waiting) {
	if con.quiet {
		return
	}
	fmt.Fprintf(con.stderr, "s3fence: %s: %s: waiting %s, until every older request has expired (--no-wait refuses instead)\n",
		printable(w.URL), w.Why, w.For.Round(time.Second))
	con.countDown(w)
}
