package engine

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// unreleasedKeys are the keys in shared scopes that a Guard has left blocked, because it could not release their attempts.
// It is safe for concurrent use.
type unreleasedKeys struct {
	// retriedInVain is set from when throttling has outlasted the retries of a release until a release succeeds.
	retriedInVain atomic.Bool

	mu sync.Mutex
	// until has the time at which each key's attempt is dead, by the local clock.
	until map[string]time.Time
}

func (u *unreleasedKeys) add(key string, until time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.forgetDead()
	if u.until == nil {
		u.until = make(map[string]time.Time)
	}
	u.until[key] = until
}

// forgetDead needs mu.
func (u *unreleasedKeys) forgetDead() {
	maps.DeleteFunc(u.until, func(_ string, until time.Time) bool { return time.Until(until) < 0 })
}

// report warns of the keys that are still blocked, and forgets them.
func (u *unreleasedKeys) report(ctx context.Context, log *slog.Logger) {
	u.mu.Lock()
	u.forgetDead()
	ends := slices.Collect(maps.Values(u.until))
	u.until = nil
	u.mu.Unlock()
	if len(ends) == 0 {
		return
	}
	keys := "1 key is"
	if len(ends) > 1 {
		keys = fmt.Sprint(len(ends), " keys are")
	}
	left := time.Until(slices.MaxFunc(ends, time.Time.Compare)).Round(time.Second)
	log.WarnContext(ctx, fmt.Sprintf("%s blocked for up to %s, because the end of a write could not be recorded; no repair is needed", keys, left))
}
