package probe

import (
	"context"
	"time"
)

// Every store returns 5xx occasionally, and a store test sends thousands of requests. Such a
// response shows nothing about the store. The request can't be sent again, since it may have been
// applied. So the check ends there, and starts again with other keys.
//
// A wrong response may come only once in many runs, so a check that has seen one is never repeated.
// Each check must therefore judge a response before it sends its next request. If it goes on after
// a wrong one, it must return that verdict whatever happens afterwards, or clear probe.mayRepeat.

const (
	// faultRepeats is how many times a check is repeated after a 5xx.
	faultRepeats = 3
	// faultPause is the wait before the first repeat. It doubles for each further one.
	faultPause = 250 * time.Millisecond
)

// isFault reports whether err is a 5xx that may be transient. 501 says that a feature is missing.
func isFault(err error) bool {
	status, _ := statusOf(err)
	return status >= 500 && judge(err) == failed
}

// repeats reports whether a check that returns err will be repeated. Some stores return 5xx to
// every request of a kind, so a check may report the 5xx as a finding in its last run.
func (p *probe) repeats(err error) bool { return p.mayRepeat && isFault(err) }

// despiteFaults returns a check that is repeated if a 5xx has ended it before it saw a
// wrong response.
func (p *probe) despiteFaults(check func(context.Context) (finding, error)) func(context.Context) (finding, error) {
	return func(ctx context.Context) (finding, error) {
		note := ""
		for n := 0; ; n++ {
			p.mayRepeat = n < faultRepeats
			f, err := check(ctx)
			wrong := f.verdict != "" && f.verdict != Pass
			if wrong || !p.repeats(err) {
				f.got += note
				return f, err
			}
			note = " (repeated, since the store returned " + words(err) + ")"
			select {
			case <-time.After(faultPause << n):
			case <-ctx.Done():
				return finding{}, ctx.Err()
			}
		}
	}
}
