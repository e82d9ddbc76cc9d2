package engine

// A bucket notifies of a new object with an event that names the request which created it. s3fence chooses that request
// itself, so a rule for only some events can miss a write. This file finds such rules.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// A MissedEvent says that a destination is notified of the event Expected, but not of Actual, which a guarded write may
// cause instead.
type MissedEvent struct {
	Destination      string
	Expected, Actual CreationEvent
}

// MissedEvents returns one MissedEvent for each destination that may miss a write under prefix, if that write
// has one of the expected events as its [PutOptions.Event]. It returns none if the bucket's rules can't be read.
func (g *Guard) MissedEvents(ctx context.Context, prefix string, expected ...CreationEvent) (found []MissedEvent) {
	rules := g.notificationRules(ctx, &call{g: g})
	for _, rule := range rules {
		for _, event := range expected {
			for _, actual := range []CreationEvent{EventParts, EventPut} {
				isMissed := func(key string) bool { return rule.misses(rules, key, event, actual) }
				isKnown := func(m MissedEvent) bool { return m.Destination == rule.Destination }
				if slices.ContainsFunc(rule.sampleKeys(prefix), isMissed) && !slices.ContainsFunc(found, isKnown) {
					found = append(found, MissedEvent{rule.Destination, event, actual})
				}
			}
		}
	}
	return found
}

// checkEvent refuses to send the write as the request that causes actual, if a destination would then miss it.
// It makes no request unless actual differs from [PutOptions.Event].
func (w *write) checkEvent(ctx context.Context, actual CreationEvent) error {
	expected := w.opts.Event
	if expected == "" || expected == actual {
		return nil
	}
	rules := w.g.notificationRules(ctx, &w.call)
	if err := endOf(ctx); err != nil {
		return noRetry(unsent(err))
	}
	for _, rule := range rules {
		if !rule.misses(rules, w.key, expected, actual) {
			continue
		}
		w.g.notifications.at.Store(nil) // so that a retry sees a corrected rule
		fix := fmt.Sprintf("add %s or %s to that rule", actual, AnyCreation)
		r := w.refusal(ErrStoreUnsafe, nil, GoAdvice{{Text: fix, Python: fix}})
		r.Cause = ErrMissedEvent
		r.Detail = fmt.Sprintf("%s would not be notified of this write, because the bucket's notification rule has the event %s, "+
			"and through s3fence the write causes a different one", rule.Destination, expected)
		return r
	}
	return nil
}

// These limit how long the read of the rules can delay a write.
const (
	notificationAttempts = 3
	notificationTimeout  = 10 * time.Second
)

// notificationRules returns rules that are at most a minute old. A role that may not read them gets none, as does a
// store without notifications. After any other error, it returns the last known rules, because some stores always
// fail a request that they don't know.
func (g *Guard) notificationRules(ctx context.Context, c *call) []NotificationRule {
	limited, cancel := context.WithTimeout(ctx, notificationTimeout)
	defer cancel()
	failures := 0
	pause := func(ctx context.Context, cause error) error {
		failures++
		if failures == notificationAttempts || errors.Is(cause, ErrNoBucket) {
			return cause
		}
		return pool.Sleep(ctx, g.options.Backoff(failures))
	}
	_, err := g.notifications.get(limited, pause, func(ctx context.Context) ([]NotificationRule, error) {
		c.requests++
		return g.store.NotificationRules(ctx)
	})
	if err != nil && ctx.Err() == nil && !g.notifications.warned.Swap(true) {
		g.safetyLog().WarnContext(ctx, "the bucket's notification rules can't be read, so a rule that lacks "+AnyCreation+" may miss writes",
			"url", g.store.URL(""), "error", err)
	}
	if rules := g.notifications.known.Load(); rules != nil {
		return *rules
	}
	return nil
}
