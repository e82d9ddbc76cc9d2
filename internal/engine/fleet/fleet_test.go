// Package fleet simulates many writers: the guard's own code, on a store in memory and the
// clock of testing/synctest. It makes the tables of README.md.
//
//   - fleet_test.go counts the requests that a write takes.
//   - onekey_test.go has writers that compete for one key, first as measured on MinIO.
//   - oneitem_test.go has 10,000 processes that take a token at the same time.
package fleet

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/issuer/position"
)

const page = "README.md"

var update = flag.Bool("update", false, "write the tables of README.md")

// A counter issues the numbers of every scope. Each takes one DynamoDB write unit.
type counter struct{ last atomic.Int64 }

func (c *counter) Issue(_ context.Context, scope string) (engine.Token, error) {
	return engine.NewToken(engine.IssuerID{1}, scope, c.last.Add(1))
}

func (c *counter) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return c.Issue(ctx, claim.Scope)
}

// requests counts the requests to the store.
type requests struct {
	engine.Store
	fences, reads, puts atomic.Int64
}

func (r *requests) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if engine.IsOwn(key) {
		r.fences.Add(1)
	} else {
		r.reads.Add(1)
	}
	return r.Store.Head(ctx, key, o)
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
	{"one process, a token for each write", time.Minute, func(s engine.Store, iss engine.Issuer) writer {
		g := engine.New(s, nil)
		return func(ctx context.Context, n int) error {
			tok, err := iss.Issue(ctx, scope)
			if err != nil {
				return err
			}
			return put(ctx, g, tok, n)
		}
	}},
	{"one process, one token and a sequence (`guard.Session`)", time.Minute, session},
	{"the same, 20 writes a second", time.Second / 20, session},
	{"one process, numbers from a log's offsets (`issuer.Position`)", time.Minute, func(s engine.Store, _ engine.Issuer) writer {
		g := engine.New(s, nil)
		return func(ctx context.Context, n int) error {
			tok, err := position.New("cluster", "topic", "").Token("topic/0", int64(n))
			if err != nil {
				return err
			}
			return put(ctx, g, tok, n)
		}
	}},
}

func put(ctx context.Context, g *engine.Guard, tok engine.Token, n int) error {
	_, err := g.Put(ctx, tok, "key", body(n), nil)
	return err
}

func body(n int) engine.Body { return engine.Bytes(fmt.Appendf(nil, "contents %d", n)) }

func session(s engine.Store, iss engine.Issuer) writer {
	var session *engine.Session
	return func(ctx context.Context, n int) (err error) {
		if session == nil {
			// Without a claim: other workers write other keys of the scope.
			if session, err = engine.New(s, nil).OpenSession(ctx, iss, scope, &engine.SessionOptions{NoClaim: true}); err != nil {
				return err
			}
		}
		_, err = session.Put(ctx, "key", body(n), nil)
		return err
	}
}

// TestFleet counts the requests of one write, when the key exists and the process has written
// before. None of this depends on the number of writers.
func TestFleet(t *testing.T) {
	var b strings.Builder
	b.WriteString("| for each write | DynamoDB write units | HEADs of the scope fence | other HEADs and GETs | PUTs | for 600,000 writes |\n|---|---|---|---|---|---|\n")
	for _, f := range fleets {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			// As s3store reads them from AWS, for a bucket whose ETags never come back.
			m.Bucket = engine.Settings{Versioning: engine.VersioningOn, DefaultSSE: "aws:kms", Requests: 2}
			r, iss := &requests{Store: m}, &counter{}
			write := f.open(r, iss)
			const writes = 200
			count := func() [4]int64 { return [4]int64{iss.last.Load(), r.fences.Load(), r.reads.Load(), r.puts.Load()} }
			var before [4]int64
			for n := range writes + 2 {
				if err := write(t.Context(), n); err != nil {
					t.Fatal(err)
				}
				time.Sleep(f.every)
				if n == 1 { // the process knows the bucket's settings
					before = count()
				}
			}
			fmt.Fprintf(&b, "| %s |", f.name)
			// AWS, us-east-1, 2026: dollars per million.
			price, dollars := [4]float64{0.625, 0.4, 0.4, 5}, 0.0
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
