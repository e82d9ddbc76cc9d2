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

	"github.com/s3fence/s3fence/internal/base/private"
)

// forWorkers keeps the embedded field unexported.
type forWorkers = private.Value[WorkerTable] //nolint:unused // private.Field reaches it

// A MemTable is an [EventIssuer] that keeps one counter, its events and the key items in memory.
type MemTable struct {
	forWorkers //nolint:unused // private.Field reaches it
	// Counter is that of every scope. Its number is above those of the tokens that the tests make up.
	Counter Counter
	// Refusal, unless nil, is the response to every request for the counter.
	Refusal error
	// CounterReads counts the calls of ReadCounter.
	CounterReads int

	// Around, unless nil, gets each request ("item", "swap", "release", "items", "remove", "forget") with the call that applies it.
	// Its error is the response.
	Around func(ctx context.Context, op string, apply func()) error

	mu      sync.Mutex
	items   map[ItemKey]ItemAttributes
	expires map[ItemKey]time.Time
	events  map[string]Token
}

func NewMemTable(id IssuerID) *MemTable {
	m := &MemTable{
		Counter: Counter{Issuer: id, Number: 1 << 62, Shared: true},
		items:   map[ItemKey]ItemAttributes{}, expires: map[ItemKey]time.Time{}, events: map[string]Token{},
	}
	*private.Field(m) = m
	return m
}

// Of is Options.Issuer for a Guard that uses the table.
func (m *MemTable) Of(context.Context, string) (Issuer, error) { return m, nil }

func (m *MemTable) Issue(_ context.Context, scope string) (Token, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Refusal != nil {
		return Token{}, m.Refusal
	}
	m.Counter.Number++
	return m.Counter.Token(scope, m.Counter.Number)
}

func (m *MemTable) IssueAfter(ctx context.Context, claim Record) (Token, error) {
	return m.Issue(ctx, claim.Scope)
}

func (m *MemTable) IssueFor(ctx context.Context, scope, event string) (tok Token, err error) {
	if m.events[event].IsZero() {
		m.events[event], err = m.Issue(ctx, scope)
	}
	return m.events[event], err
}

func (m *MemTable) ForgetEvent(ctx context.Context, tok Token, event string) error {
	return m.request(ctx, "forget", func() {
		if m.events[event] == tok {
			delete(m.events, event)
		}
	})
}

func (m *MemTable) ReadCounter(context.Context, string) (Counter, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.CounterReads++
	if m.Refusal != nil {
		return Counter{}, m.Refusal
	}
	return m.Counter, nil
}

func (*MemTable) ForURLScope(context.Context, Store, string) (Issuer, error) { return nil, nil }

func (m *MemTable) LastIssued(context.Context, Record) (int64, error) { return m.Counter.Number, nil }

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
