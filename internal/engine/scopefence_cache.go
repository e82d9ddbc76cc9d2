package engine

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/bounded"
)

const (
	// DefaultFenceMaxAge is how long a read of the scope fence is cached by default.
	DefaultFenceMaxAge = time.Second
	// EveryWrite is an Options.FenceMaxAge that reads the scope fence before each write.
	EveryWrite time.Duration = -1
)

// scopeFenceCache caches the scope fences that cover a Guard's writes. Each scope is read at most
// once per interval.
type scopeFenceCache struct {
	maxAge time.Duration

	mu sync.Mutex
	m  bounded.Map[string, *scopeFenceReading]
}

// maxScopes bounds the size of the cache; a worker may see many scopes.
const maxScopes = 1 << 12

// A scopeFenceReading is the last value read from one scope's fence.
type scopeFenceReading struct {
	busy gate
	// failures counts the reads that have failed, not those that were cancelled.
	failures atomic.Int64

	mu    sync.Mutex
	at    time.Time // when that read began
	claim *Record
}

func newScopeFenceCache(maxAge time.Duration) *scopeFenceCache {
	if maxAge == 0 {
		maxAge = DefaultFenceMaxAge
	}
	return &scopeFenceCache{maxAge: maxAge}
}

func (c *scopeFenceCache) entry(scope string) *scopeFenceReading {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.m.Get(scope)
	if !ok { // it is new or was evicted, and will be read
		r = &scopeFenceReading{busy: make(gate, 1)}
		c.m.Put(scope, r, maxScopes)
	}
	return r
}

// claimed reports whether the scope was claimed when it was last read.
func (c *scopeFenceCache) claimed(scope string) bool {
	r := c.entry(scope)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.claim != nil
}

// known returns the cached claim, if a write may rely on it.
func (c *scopeFenceCache) known(scope string) (*Record, bool) { return c.entry(scope).fresh(c.maxAge) }

// note records the result of a read or claim that started at begun.
func (c *scopeFenceCache) note(scope string, begun time.Time, claim *Record) {
	c.entry(scope).note(begun, claim)
}

// get returns the cached claim, or calls read if that is too old.
func (c *scopeFenceCache) get(ctx context.Context, scope string, read func() (*Record, error)) (*Record, error) {
	r := c.entry(scope)
	if claim, ok := r.fresh(c.maxAge); ok {
		return claim, nil
	}
	if c.maxAge >= 0 { // otherwise no call can use another's read
		asked := time.Now()
		failures := r.failures.Load()
		unlock, err := r.busy.lock(ctx)
		if err != nil {
			return nil, err
		}
		unlock = sync.OnceFunc(unlock)
		defer unlock()
		if claim, ok := r.freshAt(asked, c.maxAge); ok { // another call has read it meanwhile
			return claim, nil
		}
		if r.failures.Load() > failures { // or the waiters would use up their retries one after another
			unlock()
		}
	}
	begun := time.Now()
	claim, err := read()
	if err == nil {
		r.note(begun, claim)
	} else if ctx.Err() == nil {
		r.failures.Add(1)
	}
	return claim, err
}

func (r *scopeFenceReading) fresh(maxAge time.Duration) (*Record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.claim, !r.at.IsZero() && age(r.at) <= maxAge
}

// freshAt is fresh for a call that asked for the fence at an earlier time, and has waited since. The wait does not
// count, because a read that takes longer than maxAge could then serve no waiter.
func (r *scopeFenceReading) freshAt(asked time.Time, maxAge time.Duration) (*Record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.claim, !r.at.IsZero() && (r.at.After(asked) || ageAt(asked, r.at) <= maxAge)
}

func (r *scopeFenceReading) note(begun time.Time, claim *Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if begun.After(r.at) {
		r.at = begun
		r.claim = claim
	}
}
