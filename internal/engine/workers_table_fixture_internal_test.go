package engine

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// A MemTable keeps key items in memory. It has no counter.
type MemTable struct {
	WorkerTable
	// Around, unless nil, gets each request ("item", "swap", "release", "items", "remove") with the call that applies it.
	// Its error is the response.
	Around func(ctx context.Context, op string, apply func()) error

	mu      sync.Mutex
	items   map[ItemKey]ItemAttributes
	expires map[ItemKey]time.Time
}

func NewMemTable() *MemTable {
	return &MemTable{items: map[ItemKey]ItemAttributes{}, expires: map[ItemKey]time.Time{}}
}

func (m *MemTable) request(ctx context.Context, op string, apply func()) error {
	locked := func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		apply()
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case m.Around != nil:
		return m.Around(ctx, op, locked)
	}
	locked()
	return nil
}

// Stored returns an item and its TTL, without a request.
func (m *MemTable) Stored(key ItemKey) (ItemAttributes, time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.items[key]), m.expires[key]
}

// Plant replaces an item, without a request.
func (m *MemTable) Plant(key ItemKey, attributes ItemAttributes) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.items[key] = attributes
}

func (m *MemTable) GetItem(ctx context.Context, key ItemKey) (attributes ItemAttributes, err error) {
	err = m.request(ctx, "item", func() { attributes = maps.Clone(m.items[key]) })
	return attributes, err
}

func (m *MemTable) SwapItem(ctx context.Context, key ItemKey, change ItemChange) (swapped bool, err error) {
	err = m.request(ctx, "swap", func() {
		if swapped = m.items[key][ItemVersion] == change.IfVersion; !swapped {
			return
		}
		item := ItemAttributes{}
		maps.Copy(item, m.items[key])
		maps.Copy(item, change.Set)
		for _, name := range change.Remove {
			delete(item, name)
		}
		m.items[key] = item
		m.expires[key] = change.Expires
	})
	return swapped && err == nil, err
}

func (m *MemTable) RemoveAttribute(ctx context.Context, key ItemKey, name string) error {
	return m.request(ctx, "release", func() { delete(m.items[key], name) })
}

func (m *MemTable) Items(ctx context.Context, prefix ItemKey) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		var items []Item
		err := m.request(ctx, "items", func() {
			for key, attributes := range m.items {
				if key.Scope == prefix.Scope && strings.HasPrefix(key.Name, prefix.Name) {
					items = append(items, Item{key, maps.Clone(attributes)})
				}
			}
		})
		if err != nil {
			yield(Item{}, err)
			return
		}
		slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(a.Key.Name, b.Key.Name) })
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}

func (m *MemTable) DeleteItem(ctx context.Context, key ItemKey) error {
	return m.request(ctx, "remove", func() { delete(m.items, key) })
}
