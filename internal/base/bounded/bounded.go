// Package bounded has a map of limited size, for caches.
package bounded

import "iter"

// A Map evicts an entry when it has no room for a new key. The zero Map is empty. It is not safe for
// concurrent use.
//
// The evicted entry is a random one, but never one from the last limit/2 calls of Put, so a caller can
// rely on recent entries. Evicting the oldest entry instead would make every lookup miss for a job that
// cycles through slightly more keys than the limit.
type Map[K comparable, V any] struct {
	entries map[K]entry[V]
	puts    uint64
}

type entry[V any] struct {
	value V
	put   uint64 // the Map's count of puts when the value was stored
}

// Get returns the value of key, or the zero value and false.
func (m *Map[K, V]) Get(key K) (value V, ok bool) {
	e, ok := m.entries[key]
	return e.value, ok
}

// Put sets the value of key. limit is the most entries that m may have. It must be positive, and the
// same in every call.
func (m *Map[K, V]) Put(key K, value V, limit int) {
	if m.entries == nil {
		m.entries = make(map[K]entry[V])
	}
	if len(m.entries) >= limit {
		if _, replaces := m.entries[key]; !replaces {
			m.evict(uint64(limit / 2))
		}
	}
	m.puts++
	m.entries[key] = entry[V]{value, m.puts}
}

// evict deletes an entry that is not from the last recent puts. At least half of the entries qualify, so the
// search is short.
func (m *Map[K, V]) evict(recent uint64) {
	for key, e := range m.entries { // in random order
		if m.puts-e.put >= recent {
			delete(m.entries, key)
			return
		}
	}
}

// Delete removes key, if it is present.
func (m *Map[K, V]) Delete(key K) { delete(m.entries, key) }

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return len(m.entries) }

// All yields the entries, in no particular order.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for key, e := range m.entries {
			if !yield(key, e.value) {
				return
			}
		}
	}
}
