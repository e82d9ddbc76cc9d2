// Package fleet simulates many writers: the guard's own code, on a store in memory and the
// clock of testing/synctest. It makes the tables of README.md.
//
//   - fleet_test.go counts the requests that a write takes.
//   - onekey_test.go has writers that compete for one key.
//   - oneitem_test.go has 10,000 processes that take a token at the same time.
package fleet

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

const page = "README.md"

var update = flag.Bool("update", false, "write the tables of README.md")

// A counter is the issuer of a shared scope that owns the bucket. It counts the requests to its table, each of which takes
// one DynamoDB read or write unit.
type counter struct {
	*sharedscope.Issuer
	reads, writes atomic.Int64
}

func newCounter(t testing.TB, store engine.Store) *counter {
	c := &counter{Issuer: sharedscope.New(t, store, engine.IssuerID{1}, scope)}
	table := private.Field(c.Issuer)
	*table = countedTable{*table, c}
	return c
}

func (c *counter) Issue(ctx context.Context, scope string) (engine.Token, error) {
	c.writes.Add(1)
	return c.Issuer.Issue(ctx, scope)
}

type countedTable struct {
	engine.WorkerTable
	c *counter
}

func (t countedTable) GetItem(ctx context.Context, key engine.ItemKey) (engine.ItemAttributes, error) {
	t.c.reads.Add(1)
	return t.WorkerTable.GetItem(ctx, key)
}

func (t countedTable) SwapItem(ctx context.Context, key engine.ItemKey, change engine.ItemChange) (bool, error) {
	t.c.writes.Add(1)
	return t.WorkerTable.SwapItem(ctx, key, change)
}

func (t countedTable) RemoveAttribute(ctx context.Context, key engine.ItemKey, name string) error {
	t.c.writes.Add(1)
	return t.WorkerTable.RemoveAttribute(ctx, key, name)
}

// requests counts the requests to the store.
type requests struct {
	engine.Store
	fences, reads, puts atomic.Int64
}

func (r *requests) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	r.reads.Add(1)
	return r.Store.Head(ctx, key, o)
}

// Get is sent only for the scope fence.
func (r *requests) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	r.fences.Add(1)
	return r.Store.Get(ctx, key, o)
}

func (r *requests) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	r.puts.Add(1)
	return r.Store.Put(ctx, key, req)
}

func (r *requests) Settings(ctx context.Context) (engine.Settings, error) {
	s, err := r.Store.Settings(ctx)
	r.reads.Add(int64(s.Requests))
	return s, err
}

const scope = "nightly"

// A writer writes a key for the n-th time.
type writer func(ctx context.Context, n int) error

// fleets are ways to write.
var fleets = []struct {
	name  string
	every time.Duration
	open  func(engine.Store, engine.Issuer) writer
}{
	{"a new process for each write, which takes a token (`s3fence put --scope`)", time.Minute, func(s engine.Store, iss engine.Issuer) writer {
		return func(ctx context.Context, n int) error {
			g := engine.New(s, nil)
			tok, err := g.Issue(ctx, iss, scope)
			if err != nil {
				return err
			}
			return put(ctx, g, tok, n)
		}
	}},
	{"one process, a token for each write", time.Minute, tokenForEach},
	{"the same, 20 writes a second", time.Second / 20, tokenForEach},
}

func tokenForEach(s engine.Store, iss engine.Issuer) writer {
	g := engine.New(s, nil)
	return func(ctx context.Context, n int) error {
		tok, err := g.Issue(ctx, iss, scope)
		if err != nil {
			return err
		}
		return put(ctx, g, tok, n)
	}
}

func put(ctx context.Context, g *engine.Guard, tok engine.Token, n int) error {
	_, err := g.Put(ctx, tok, "key", body(n), nil)
	return err
}

func body(n int) engine.Body { return engine.Bytes(fmt.Appendf(nil, "contents %d", n)) }

// TestFleet counts the requests of one write, when the key exists and the process has written
// before. None of this depends on the number of writers.
func TestFleet(t *testing.T) {
	var b strings.Builder
	b.WriteString("| for each write | DynamoDB write units | read units | GETs of the scope fence | HEADs | PUTs | for 600,000 writes |\n|---|---|---|---|---|---|---|\n")
	for _, f := range fleets {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			r, iss := &requests{Store: m}, newCounter(t, m)
			write := f.open(r, iss)
			const writes = 200
			count := func() [5]int64 {
				return [5]int64{iss.writes.Load(), iss.reads.Load(), r.fences.Load(), r.reads.Load(), r.puts.Load()}
			}
			var before [5]int64
			for n := range writes + 2 {
				if err := write(t.Context(), n); err != nil {
					t.Fatal(err)
				}
				time.Sleep(f.every)
				if n == 1 { // the process has opened the scope
					before = count()
				}
			}
			fmt.Fprintf(&b, "| %s |", f.name)
			// AWS, us-east-1, 2026: dollars per million.
			price, dollars := [5]float64{0.625, 0.125, 0.4, 0.4, 5}, 0.0
			for i, n := range count() {
				each := float64(n-before[i]) / writes
				dollars += 0.6 * each * price[i]
				fmt.Fprintf(&b, " %.1g |", each)
			}
			fmt.Fprintf(&b, " $%.2f |\n", dollars)
		})
	}
	golden.Section(t, page, "requests", b.String(), *update)
}
