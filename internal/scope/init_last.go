package scope

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A numbered scope starts at the highest number of the numbered scopes that previously owned its prefixes.
// Otherwise an older build that is still queued could overwrite newer output.

// An opener is an [engine.Options.OpenBucket].
type opener = func(ctx context.Context, url string) (engine.Store, error)

// A past is what is known about the scopes that previously owned some prefixes.
type past struct {
	// left reports whether the fence of a scope that was left is there.
	left bool
	// last has the highest number of the numbered scopes, nil if there is none.
	last *engine.Trace
	// tombstones counts those of their tombstones that were removed.
	tombstones int64
}

// higher returns the trace with the higher number. Both may be nil.
func higher(a, b *engine.Trace) *engine.Trace {
	if a == nil || (b != nil && b.Number > a.Number) {
		return b
	}
	return a
}

// add adds the history of url, which the scope called name is about to own. Leaving a scope overwrites the
// number in its fence, so the number comes from the list of owners and from the objects. g is for the URL's
// bucket and the scope's root.
func (p *past) add(ctx context.Context, g *engine.Guard, open opener, name, url string) error {
	former, err := p.formerNumbered(ctx, g, name, url)
	if err != nil || len(former) == 0 {
		return err
	}
	names := make(map[string]bool)
	for s := range former {
		names[s.name] = true
	}
	var mu sync.Mutex
	note := func(r engine.Record, url string) {
		mu.Lock()
		defer mu.Unlock()
		if names[r.Scope] && r.Issuer.Numbered() && !engine.IsLeft(&r) {
			p.last = higher(p.last, &engine.Trace{Record: r, URL: url})
		}
	}
	err = each(ctx, slices.Collect(maps.Keys(former)), func(ctx context.Context, s formerScope) error {
		owners, err := s.owners(ctx, g, open)
		for _, o := range owners {
			note(engine.Record{Issuer: o.Issuer, Scope: s.name, Number: o.Number}, s.home+engine.ScopeKey("", "claims", s.name))
		}
		if errors.Is(err, engine.ErrRejected) { // the list is damaged, and a retry would not help
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	for info, err := range ownedObjects(ctx, g, url) {
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return fmt.Errorf("find the last number that has written under %s: %w", url, err)
		}
		if info.Record != nil {
			note(*info.Record, info.URL)
		}
	}
	return nil
}

// ownedObjects yields the objects and tombstones that the scope of url owns: the key that equals the prefix
// without its slash, and all keys under the prefix.
func ownedObjects(ctx context.Context, g *engine.Guard, url string) iter.Seq2[engine.Info, error] {
	return func(yield func(engine.Info, error) bool) {
		_, prefix, _ := s3text.ParseURL(url) // g was opened for it
		if key := strings.TrimSuffix(prefix, "/"); key != "" {
			info, err := g.Stat(ctx, key)
			unseen := errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrDenied) // a role limited to the prefix may not read that key
			if !unseen && !yield(info, err) {
				return
			}
		}
		g.Walk(ctx, s3text.Folder(prefix), &engine.WalkOptions{Tombstones: true})(yield)
	}
}

// A formerScope is a scope that has ended, and the root of its fence.
type formerScope struct{ name, home string }

// owners reads the scope's list of owners, which may be in another bucket than that of g.
func (s formerScope) owners(ctx context.Context, g *engine.Guard, open opener) ([]engine.Owner, error) {
	if s.home == g.Home() {
		return g.Owners(ctx, "", s.name)
	}
	top := scopename.Top(s.home)
	store := g.Store()
	if store.URL("") != top && open != nil {
		var err error
		if store, err = open(ctx, top); err != nil {
			return nil, err
		}
	}
	return engine.New(store, nil).Owners(ctx, s.home, s.name)
}

// formerNumbered returns the scopes that may have used supplied numbers under part of url: numbered scopes
// that were left or can't be found, and the URL's earlier generations, whose fences may be lost. It records
// in p what their fences show.
func (p *past) formerNumbered(ctx context.Context, g *engine.Guard, name, url string) (map[formerScope]bool, error) {
	former := make(map[formerScope]bool)
	for n := 1; n < scopename.Generation(name, url); n++ {
		former[formerScope{scopename.Nth(url, n), scopename.Top(url)}] = true
	}
	for f, err := range g.Overlapping(ctx, url) {
		switch {
		case engine.ReasonOf(err) != "": // a fence is lost or damaged, and only a rebuild gets past that
		case err != nil:
			return nil, err
		case engine.IsLeft(f.Claim()):
			p.left = true
			if f.Issuer.Numbered() {
				former[formerScope{f.Scope, f.Home()}] = true
			}
		case f.Issuer.Numbered() && f.Number > 0 && f.Scope != name: // this scope blocks the new one, unless it is being left right now
			p.last = higher(p.last, &engine.Trace{Record: *f.Claim(), URL: f.URL})
		}
	}
	// An unconverted scope lists no prefixes, so it can be found only through its objects.
	seen := map[string]bool{name: true}
	for t, err := range g.Traces(ctx, url) {
		if err != nil {
			return nil, err
		}
		if _, ofURL := Bucket(t.Scope); ofURL || engine.IsOwn(t.URL) || seen[t.Scope] || !t.Issuer.Numbered() {
			continue
		}
		seen[t.Scope] = true
		s, err := g.ScopeState(ctx, "", t.Scope)
		if err != nil && engine.ReasonOf(err) == "" {
			return nil, err
		}
		unseen := s.Claim == nil // its fence is lost, or under another root
		if s.Exclusive == nil && (engine.IsLeft(s.Claim) || unseen) {
			former[formerScope{t.Scope, g.Home()}] = true
		}
	}
	return former, nil
}

// checkAbove refuses a first use whose number is not above those of previous scopes. The refusal is not
// ErrStale, because only the user knows whether this is an old build or a build of a new pipeline.
func (s *Scope) checkAbove(p past) error {
	if s.asked.number == (engine.Number{}) {
		return nil
	}
	tok, err := s.asked.number.Token(s.Name, "")
	if err != nil || tok.Number() > p.number() {
		return err
	}
	last := p.last.Issuer.Label(p.last.Number)
	return engine.WithCures(
		&engine.Refusal{
			Reason: engine.ErrScopeMismatch, URL: s.URL,
			Detail: "an earlier scope there has used number " + last + ", and " + s.asked.number.String() + " is not above that, so no scope was made",
		},
		engine.Fix("to restart the numbering, see docs/pipelines.md#when-the-numbering-restarts"))
}

// makeNumbered creates a numbered scope, or adds prefixes to it. The fence has o's number and wait from the start,
// so that an older build can't claim it first.
func makeNumbered(ctx context.Context, g *engine.Guard, name string, o engine.ExclusiveOptions) (created bool, err error) {
	if o.Number == 0 && !o.AfterLostFence {
		return g.MakeNumbered(ctx, name, o.Owns...)
	}
	o.Issuer = engine.NumberedIssuer()
	_, err = g.MakeExclusive(ctx, name, o)
	return err == nil, err
}

// number returns the last number, encoded as in a fence record, or 0.
func (p *past) number() int64 {
	if p.last == nil {
		return 0
	}
	return p.last.Number
}
