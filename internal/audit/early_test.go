package audit_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// The scope changes after its fence and its counter were first read.
func TestEarlyReadMakesNoFinding(t *testing.T) {
	type state struct {
		fence                *engine.ExclusiveScope
		counter              engine.Counter
		fenceErr, counterErr error
	}
	for name, tt := range map[string]struct {
		change func(m *mems3.Store, early, now *state)
		want   string
	}{
		"an owner begins":        {change: func(_ *mems3.Store, early, _ *state) { early.fence.Number, early.counter.Number = 1, 1 }},
		"it is converted":        {change: func(_ *mems3.Store, early, _ *state) { early.fence = nil }},
		"its counter is created": {change: func(_ *mems3.Store, early, _ *state) { early.counterErr = engine.ErrNoCounter }},
		"its counter gets an id": {change: func(_ *mems3.Store, early, _ *state) { early.counter.Issuer = second }},
		"its fence is rebuilt":   {change: func(_ *mems3.Store, early, _ *state) { early.fenceErr = &engine.Refusal{Reason: engine.ErrFenceLost} }},
		"it gets its floor": {change: func(_ *mems3.Store, early, now *state) {
			early.fence.Workers, now.fence.Workers, early.fence.Number = true, true, 0
		}},
		"it gains a prefix": {change: func(m *mems3.Store, _, now *state) {
			now.fence.Owns = append(now.fence.Owns, m.URL("z/"))
			plant(m, "z/k", record(2))
			m.Remove("z/k")
		}},
		"it is left": {want: "info unfenced", change: func(m *mems3.Store, _, now *state) {
			now.fence.Number = math.MaxInt64
			m.Overwrite("out/k", "x", nil)
		}},
		"it is left, and its counter deleted": {change: func(_ *mems3.Store, early, now *state) {
			now.fence.Number = math.MaxInt64
			early.counterErr, now.counterErr = engine.ErrNoCounter, engine.ErrNoCounter
		}},
	} {
		m := bucket(engine.VersioningOn)
		plant(m, "out/k", record(2))
		healthy := func() *state {
			return &state{
				fence:   &engine.ExclusiveScope{Scope: scope, Issuer: issuer, Number: 2, Owns: []string{m.URL("out/")}},
				counter: engine.Counter{Issuer: issuer, Number: 2},
			}
		}
		early, now := healthy(), healthy()
		tt.change(m, early, now)
		fence, counter := early, early
		_, fs := run(t, m, audit.Options{
			Exclusive: func(context.Context, string) (*engine.ExclusiveScope, error) {
				defer func() { fence = now }()
				return fence.fence, fence.fenceErr
			},
			Counter: func(context.Context, string) (engine.IssuerID, int64, error) {
				defer func() { counter = now }()
				return counter.counter.Issuer, counter.counter.Number, counter.counterErr
			},
		})
		if kinds(fs) != tt.want {
			t.Errorf("%s: %v", name, fs)
		}
	}
}

// All reads share one window, and the findings keep their order although later scopes respond sooner.
func TestScopesAreReadConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const scopes, concurrency = 40, 10
		m := bucket(engine.VersioningOff)
		latency := make(map[string]time.Duration)
		var ofObjects, ofLists []string
		for i := range scopes {
			r := record(1 + int64(i%2))
			r.Scope = fmt.Sprintf("job%02d", i)
			plant(m, r.Scope+"/k", r)
			latency[r.Scope] = time.Duration(scopes-i) * time.Millisecond
			if r.Number > 1 {
				ofObjects = append(ofObjects, r.Scope+"/k")
			} else {
				ofLists = append(ofLists, engine.ScopeKey("", "claims", r.Scope))
			}
		}
		var mu sync.Mutex
		var reading, most int
		add := func(n int) {
			mu.Lock()
			defer mu.Unlock()
			reading += n
			most = max(most, reading)
		}
		read := func(name string) {
			add(1)
			time.Sleep(latency[name])
			add(-1)
		}
		_, fs := run(t, m, audit.Options{
			Concurrency: concurrency,
			Exclusive: func(_ context.Context, name string) (*engine.ExclusiveScope, error) {
				read(name)
				return &engine.ExclusiveScope{Scope: name, Issuer: issuer, Number: 2, Owns: []string{m.URL(name + "/")}}, nil
			},
			Counter: func(_ context.Context, name string) (engine.IssuerID, int64, error) {
				read(name)
				return issuer, 1, nil
			},
			Owners: func(_ context.Context, _, name string) ([]engine.Owner, error) {
				read(name)
				return []engine.Owner{{Issuer: issuer, Number: 2}}, nil
			},
		})
		var got []string
		for _, f := range fs {
			got = append(got, f.Key)
		}
		if want := slices.Concat(ofObjects, ofLists); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if most < concurrency || most > concurrency+1 { // the read before a finding is outside the window
			t.Errorf("%d concurrent reads", most)
		}
	})
}
