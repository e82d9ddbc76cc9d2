// Package sharedscope gives a test a shared scope on any store, in which it can write with tokens whose numbers it chooses.
package sharedscope

import (
	"context"
	"iter"
	"maps"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

// forWorkers keeps the embedded field unexported.
type forWorkers = private.Value[engine.WorkerTable] //nolint:unused // private.Field reaches it

// An Issuer has the counters and the key items of shared scopes in memory. All its counters have one id, and claim to have
// issued every number, so that a test can make up its tokens.
type Issuer struct {
	forWorkers //nolint:unused // private.Field reaches it
	id         engine.IssuerID

	mu     sync.Mutex
	issued map[string]int64
	items  map[engine.ItemKey]engine.ItemAttributes
}

// New creates shared scopes in store, and returns their issuer. There is one scope for each element of scopes, which is a name,
// perhaps followed by a space and a key prefix. Without one, the scope owns the bucket.
func New(t testing.TB, store engine.Store, id engine.IssuerID, scopes ...string) *Issuer {
	t.Helper()
	iss := &Issuer{id: id, issued: make(map[string]int64), items: make(map[engine.ItemKey]engine.ItemAttributes)}
	*private.Field(iss) = table{iss}

	safe := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, LimitedWrites: true}, nil
	}
	g := engine.New(store, &engine.Options{Profile: safe})
	for _, scope := range scopes {
		name, prefix, _ := strings.Cut(scope, " ")
		if _, err := g.MakeWorkers(t.Context(), name, engine.WorkersOptions{Issuer: id, Owns: []string{store.URL(prefix)}}); err != nil {
			t.Fatal(err)
		}
	}
	return iss
}

// Of is [engine.Options.Issuer] for a Guard that writes in these scopes.
func (i *Issuer) Of(context.Context, string) (engine.Issuer, error) { return i, nil }

// Issue implements [engine.Issuer].
func (i *Issuer) Issue(_ context.Context, scope string) (engine.Token, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.issued[scope]++
	return engine.NewToken(i.id, scope, i.issued[scope])
}

// IssueAfter implements [engine.Issuer].
func (i *Issuer) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return i.Issue(ctx, claim.Scope)
}

// A table is the [engine.WorkerTable] of an Issuer.
type table struct{ *Issuer }

// highest is the last number that a counter claims to have issued.
const highest = math.MaxInt64 - 2

// ReadCounter implements [engine.WorkerTable].
func (t table) ReadCounter(context.Context, string) (engine.Counter, error) {
	return engine.Counter{Issuer: t.id, Number: highest, Shared: true}, nil
}

// ForURLScope implements [engine.WorkerTable].
func (table) ForURLScope(context.Context, engine.Store, string) (engine.Issuer, error) {
	return nil, nil
}

// LastIssued implements [engine.WorkerTable].
func (table) LastIssued(context.Context, engine.Record) (int64, error) { return highest, nil }

// ForgetEvent implements [engine.WorkerTable].
func (table) ForgetEvent(context.Context, engine.Token, string) error { return nil }

// GetItem implements [engine.WorkerTable].
func (t table) GetItem(ctx context.Context, key engine.ItemKey) (engine.ItemAttributes, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.items[key]), ctx.Err()
}

// SwapItem implements [engine.WorkerTable].
func (t table) SwapItem(_ context.Context, key engine.ItemKey, change engine.ItemChange) (bool, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := make(engine.ItemAttributes)
	maps.Copy(next, t.items[key])
	if !change.Apply(next) {
		return false, nil
	}
	t.items[key] = next
	return true, nil
}

// RemoveAttribute implements [engine.WorkerTable].
func (t table) RemoveAttribute(_ context.Context, key engine.ItemKey, name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.items[key], name)
	return nil
}

// Items implements [engine.WorkerTable].
func (t table) Items(_ context.Context, prefix engine.ItemKey) iter.Seq2[engine.Item, error] {
	t.mu.Lock()
	defer t.mu.Unlock()
	var items []engine.Item
	for key, attributes := range t.items {
		if key.Scope == prefix.Scope && strings.HasPrefix(key.Name, prefix.Name) {
			items = append(items, engine.Item{Key: key, Attributes: maps.Clone(attributes)})
		}
	}
	return func(yield func(engine.Item, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}

// DeleteItem implements [engine.WorkerTable].
func (t table) DeleteItem(_ context.Context, key engine.ItemKey) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.items, key)
	return nil
}
