package scope_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
)

// restoreFences replaces the fences in the bucket "data" with later copies.
func (f *fixture) restoreFences() {
	time.Sleep(time.Hour)
	store := front.Unseal(f.local.Store("data"))
	for l, err := range store.List(f.Context(), engine.ListOptions{Prefix: engine.OwnPrefix + "scopes/"}) {
		f.is(err, nil)
		obj, r, err := store.Get(f.Context(), l.Key, engine.ReadOptions{})
		f.is(err, nil)
		body, err := io.ReadAll(r)
		f.is(errors.Join(err, r.Close()), nil)
		_, err = store.Put(f.Context(), l.Key, engine.PutRequest{Condition: engine.IfMatch(obj.ETag), Body: engine.Bytes(body), Headers: obj.Headers})
		f.is(err, nil)
	}
}

// counted is a bucket that counts its GETs and listings.
type counted struct {
	engine.Store
	reads *atomic.Int64
}

func (c counted) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	c.reads.Add(1)
	return c.Store.Get(ctx, key, o)
}

func (c counted) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	c.reads.Add(1)
	return c.Store.List(ctx, o)
}

// reads returns how many GETs and listings the Admin sends during do.
func (f *fixture) reads(do func()) int64 {
	var n atomic.Int64
	f.wrap = func(s engine.Store) engine.Store { return counted{s, &n} }
	defer func() { f.wrap = nil }()
	do()
	return n.Load()
}

func TestRequestsGrowLinearlyWithTheScopes(t *testing.T) {
	reads := make(map[string][]int64)
	for _, scopes := range []int{5, 10} {
		inFixture(t, func(f *fixture) {
			var names, rebuilt []string
			for i := range scopes {
				name := fmt.Sprintf("team%d/job", i)
				f.exclusive(name, "s3://data/")
				names = append(names, name)
				rebuilt = append(rebuilt, name+" to 0")
			}
			measure := func(step string, do func()) { reads[step] = append(reads[step], f.reads(do)) }
			measure("status of new scopes", func() { f.shows(inData, names...) })
			f.restoreFences()
			measure("repair", func() { f.repairs(scanData, nil, rebuilt...) })
			measure("status of rebuilt scopes", func() { f.shows(inData, names...) })
		})
	}
	for step, n := range reads {
		if n[1] > 2*n[0] {
			t.Errorf("%s: %d requests, but %d for twice as many scopes", step, n[0], n[1])
		}
	}
}

// The repairs share their reads of other fences, but not the decision whether an overlapping scope is in use.
func TestRepairsSeeAnOverlapThatWasClaimedMeanwhile(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("a", "s3://data/")
		f.exclusive("b", "s3://data/")
		f.restoreFences()
		plans, err := f.PlanRepairs(f.Context(), scanData)
		f.is(err, nil)
		// Plant a scope inside b, as a race can.
		fence := engine.ScopeFenceKey("", "b")
		obj, r, err := front.Unseal(f.local.Store("data")).Get(f.Context(), fence, engine.ReadOptions{})
		f.is(err, nil)
		body, err := io.ReadAll(r)
		f.is(errors.Join(err, r.Close()), nil)
		f.wipe("scopes/b")
		f.exclusive("b/inner", "s3://data/")
		f.is(plans[0].Apply(f.Context()), nil)
		f.write("b/inner", "b/inner/a")
		_, err = front.Unseal(f.local.Store("data")).Put(f.Context(), fence, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(body), Headers: obj.Headers})
		f.is(err, nil)
		f.is(plans[1].Apply(f.Context()), engine.ErrScopeMismatch)
	})
}

func TestUnrelatedDamageDoesNotChangeARepair(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		f.exclusive("left", "s3://data/")
		f.write("job", "job/a")
		_, err := f.Leave(f.Context(), "left", "s3://data/left", scope.LeaveOptions{})
		f.is(err, nil)
		f.wipe("claims/")
		f.restoreFences()
		damaged := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: engine.Headers{Metadata: map[string]string{"fence-exclusive": "0"}}}
		_, err = front.Unseal(f.local.Store("data")).Put(f.Context(), engine.ScopeFenceKey("", "damaged"), damaged)
		f.is(err, nil)

		if r, err := f.PlanRepair(f.Context(), "left", scope.RepairOptions{Owns: []string{"s3://data/left/"}}); err != nil || !r.Left || r.Needed() {
			t.Errorf("the scope that was left: %+v, %v", r, err)
		}
		if r, err := f.PlanRepair(f.Context(), "job", scope.RepairOptions{}); err != nil || strings.Join(r.Owns, " ") != "s3://data/job/" {
			t.Errorf("the scope whose fence has its prefixes: %+v, %v", r, err)
		}
	})
}

// unlistedCounters is a bucket in which the counters of URL scopes can't be listed.
type unlistedCounters struct{ engine.Store }

func (u unlistedCounters) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if !strings.Contains(o.Prefix, "/counters/") {
		return u.Store.List(ctx, o)
	}
	return func(yield func(engine.Listed, error) bool) { yield(engine.Listed{}, engine.ErrRejected) }
}

func TestPlanRepairsReportsAFailedListing(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.writeOld("job", "out/a")
		f.wrap = func(s engine.Store) engine.Store { return unlistedCounters{s} }
		f.repairs(scanData, engine.ErrRejected, "job stays")
	})
}
