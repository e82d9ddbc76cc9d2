package lincheck_test

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

// A table has the counter, the event records and the key items of a shared scope, and can be restored from a backup. As
// the DynamoDB issuer does, it then refuses the counter until that is repaired.
type table struct {
	*sharedScope
	items engine.WorkerTable

	mu       sync.Mutex
	counter  engine.Counter
	restored bool
	events   map[string]engine.Token
}

func newTable(t *testing.T) *table {
	d := &table{sharedScope: newSharedScope(t), counter: engine.Counter{Issuer: engine.IssuerID{1}, Shared: true}, events: map[string]engine.Token{}}
	field := private.Field(d.Issuer)
	d.items = *field
	*field = workerTable{d.items, d}
	return d
}

// options returns o for a Guard that uses the table.
func (d *table) options(o engine.Options) *engine.Options {
	inScope := d.sharedScope.options(o)
	inScope.Issuer = func(context.Context, string) (engine.Issuer, error) { return d, nil }
	return inScope
}

// checkCounter refuses a counter that was restored. The lock is held.
func (d *table) checkCounter() error {
	if d.restored {
		return &engine.Refusal{Reason: engine.ErrIssuerRefuses, Detail: "the table was restored"}
	}
	return nil
}

// Issue implements [engine.Issuer].
func (d *table) Issue(_ context.Context, scope string) (engine.Token, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.checkCounter(); err != nil {
		return engine.Token{}, err
	}
	d.counter.Number++
	return d.counter.Token(scope, d.counter.Number)
}

// IssueFor implements [engine.EventIssuer].
func (d *table) IssueFor(ctx context.Context, scope, event string) (engine.Token, error) {
	tok, err := d.Issue(ctx, scope)
	if err != nil {
		return tok, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.events[event].IsZero() {
		d.events[event] = tok
	}
	return d.events[event], nil
}

// backUp returns the function that restores the table as it is now. No request may be in flight during either call.
func (d *table) backUp(t *testing.T) (restore func()) {
	counter, events, items := d.counter, maps.Clone(d.events), d.allItems(t)
	return func() {
		d.counter, d.events, d.restored = counter, maps.Clone(events), true
		for _, item := range d.allItems(t) {
			if err := d.items.DeleteItem(t.Context(), item.Key); err != nil {
				t.Fatal(err)
			}
		}
		for _, item := range items {
			if swapped, err := d.items.SwapItem(t.Context(), item.Key, engine.ItemChange{Set: item.Attributes}); !swapped {
				t.Fatalf("%v was not restored: %v", item.Key, err)
			}
		}
	}
}

func (d *table) allItems(t *testing.T) (all []engine.Item) {
	for item, err := range d.items.Items(t.Context(), engine.ItemKey{Scope: sharedName}) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, item)
	}
	return all
}

// repairCounter raises the counter as token reconcile does, and returns the new floor.
func (d *table) repairCounter() (engine.Token, error) {
	const skipped = 1_000_000
	d.counter.Number, d.restored = max(time.Now().Unix()*skipped, d.counter.Number+skipped), false
	return d.counter.Token(sharedName, d.counter.Number)
}

// A workerTable is the [engine.WorkerTable] of a table.
type workerTable struct {
	engine.WorkerTable
	d *table
}

func (w workerTable) ReadCounter(context.Context, string) (engine.Counter, error) {
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	return w.d.counter, w.d.checkCounter()
}

func (w workerTable) LastIssued(ctx context.Context, held engine.Record) (int64, error) {
	c, err := w.ReadCounter(ctx, held.Scope)
	return c.Number, err
}

func (w workerTable) ForgetEvent(_ context.Context, tok engine.Token, event string) error {
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	if w.d.events[event] == tok {
		delete(w.d.events, event)
	}
	return nil
}
