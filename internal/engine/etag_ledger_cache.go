package engine

import (
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/bounded"
)

// A firstSeen records when an object was first seen in its current state.
type firstSeen struct {
	etag, version, record string
	// modified is set for an object without a record. It tells two writes of identical content apart.
	modified time.Time
	date     time.Time
}

// same reports whether both saw the same object.
func (f firstSeen) same(o firstSeen) bool {
	return sameETag(f.etag, o.etag) && f.version == o.version && f.record == o.record && f.modified.Equal(o.modified)
}

// ledgerCache keeps the ledgers of objects that were uploaded in parts. Such an object's ledger is
// written when its upload starts, before the ETag that it will replace is known, so it forbids every
// ETag up to each writer's first observation of the object. A Guard that completed the upload knows
// the true ledger, and a Guard that observed the object earlier knows that date. Without this, a small
// write that is refused and retried later would restart its wait each time. The same goes for an
// object without a fence record, which has no ledger. An entry is used only while the object is
// unchanged: see [firstSeen.same].
type ledgerCache struct {
	mu sync.Mutex
	m  bounded.Map[string, ledgerCacheEntry]
}

type ledgerCacheEntry struct {
	object firstSeen // identifies one write; its date is ignored
	ledger ledger
}

// learn stores the ledger of the object that o saw at key.
func (c *ledgerCache) learn(key string, o firstSeen, l ledger) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.m.Put(key, ledgerCacheEntry{o, l}, maxRemembered)
}

// changed forgets an object without a record, if key is now in another state. Should that object be
// restored, its old date says nothing about what the key had in between.
func (c *ledgerCache) changed(key string, now firstSeen) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, _ := c.m.Get(key); known.object.record == "" && !known.object.same(now) {
		c.m.Delete(key)
	}
}

// earliest returns the date when the Guard first saw the unfenced object that o identifies at key.
func (c *ledgerCache) earliest(key string, o firstSeen) time.Time {
	if l := c.ledger(key, o); l != nil && !l.base.IsZero() {
		return l.base
	}
	c.learn(key, o, ledger{base: o.date})
	return o.date
}

// ledger returns the ledger of the object that o saw at key, or nil if it is unknown.
func (c *ledgerCache) ledger(key string, o firstSeen) *ledger {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, ok := c.m.Get(key); ok && known.object.same(o) {
		return &known.ledger
	}
	return nil
}
