package scope

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// A URL can have a series of scopes, called generations: see [scopename.Nth]. Only [Init] creates a later
// generation, and only after the previous one was left. So the newest generation of which any trace exists is the
// URL's scope, whatever has happened to the fences of the others. Concurrent calls of Init choose the same name.

// lastListed returns the newest of the URL's later generations that has an object under the given prefix of
// .s3fence/, or 0.
func (s *Scope) lastListed(ctx context.Context, g *engine.Guard, folder string) (n int, err error) {
	dir := engine.RootKey("", folder+"/")
	for info, err := range g.Walk(ctx, dir+scopename.Stem(s.URL), &engine.WalkOptions{Own: true, Listed: true, NoMetadata: true}) {
		if err != nil {
			return 0, err
		}
		n = max(n, scopename.Generation(strings.TrimSuffix(strings.TrimPrefix(info.Key, dir), ".json"), s.URL))
	}
	return n, nil
}

// FindLost continues the search after [Find] has found no scope for the URL, or one that was left. If a newer
// generation has traces but has lost its fence, s becomes that generation.
func (s *Scope) FindLost(ctx context.Context, g *engine.Guard) error {
	if !s.mayBeNamedAfterURL(g) || s.broken != nil || (s.Fence != nil && !engine.IsLeft(s.Fence.Claim())) {
		return nil
	}
	for t, err := range g.Traces(ctx, s.URL) {
		if err != nil {
			return err
		}
		s.noteLost(t)
		s.lostOther = cmp.Or(s.lostOther, lostInUse(t, s.URL))
	}
	n, err := s.lastListed(ctx, g, "counters")
	if err != nil {
		return err
	}
	if n > s.generation {
		t, err := s.counterTrace(ctx, g, scopename.Nth(s.URL, n))
		if err != nil {
			return err
		}
		s.noteLost(t)
	}
	for { // no listing shows a delete marker
		name := scopename.Nth(s.URL, s.generation+1)
		fence, err := g.Stat(ctx, engine.ScopeFenceKey("", name))
		if err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		if !fence.DeleteMarker {
			return nil
		}
		s.noteLost(&engine.Trace{Record: engine.Record{Scope: name}, URL: fence.URL})
	}
}

// noteLost switches s to the generation of the trace t, if that is the newest so far. t may be nil.
func (s *Scope) noteLost(t *engine.Trace) {
	if t == nil {
		return
	}
	n := scopename.Generation(t.Scope, s.URL)
	higher := s.trace != nil && n == s.generation && t.Number > s.trace.Number
	if n > s.generation || higher {
		s.generation = n
		s.trace = t
		s.Name = t.Scope
		s.Fence = nil
	}
}

// counterTrace returns the last number that the counter of a URL scope has issued, nil if it shows none. A pointer
// whose counter can't be read is a trace without a number.
func (s *Scope) counterTrace(ctx context.Context, g *engine.Guard, name string) (*engine.Trace, error) {
	id, last, err := s.peek(ctx, g, name)
	switch {
	case err != nil && pointer.IsID(id):
	case errors.Is(err, engine.ErrIssuerRefuses):
		return nil, nil
	case err != nil || last == 0:
		return nil, err
	}
	return &engine.Trace{
		Record: engine.Record{Scope: name, Issuer: id, Number: last, Sequence: 1},
		URL:    g.Store().URL(engine.ScopeKey("", "counters", name)),
	}, nil
}

// atOnce is how many scopes are worked on at a time.
const atOnce = 16

// each calls do for all items, and returns the first error. It starts no more calls after that.
func each[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	all := func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
	always := func() bool { return true }
	for failed, err := range pool.Run(ctx, atOnce, all, always, func(ctx context.Context, _ int, item T) error { return do(ctx, item) }) {
		if failed != nil {
			return failed
		}
		if err != nil {
			return err
		}
	}
	return nil
}
