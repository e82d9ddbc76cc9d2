package engine

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Scopes yields the scopes that have an object under <root>/.s3fence/<folder>/, as [ScopeKey] names
// them. Pass "scopes" for those that have a fence. An error ends the iteration.
func (g *Guard) Scopes(ctx context.Context, folder string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) { g.listScopes(ctx, g.options.Root, folder, "", "", yield) }
}

// listScopes yields the scopes whose keys under .s3fence/<folder>/ begin with dir, and reports whether
// it reached their end. It never lists the name prefix skip, which is scopename.Reserved,
// aboveReserved, or "" for none.
func (g *Guard) listScopes(ctx context.Context, root, folder, dir, skip string, yield func(string, error) bool) bool {
	prefix := RootKey(root, folder+"/")
	o := WalkOptions{Own: true, Listed: true, Tombstones: true}
	if skip != "" && strings.HasPrefix(scopename.Reserved, dir) { //nolint:gocritic // dir is above the reserved prefix
		o.Delimiter = "/"
	}
	unescape := strings.NewReplacer("%2E2E/", "../", "%2E/", "./", "%/", "/")
	for info, err := range g.rootGuard.Walk(ctx, prefix+dir, &o) {
		if err != nil && ReasonOf(err) != ErrCorruptRecord {
			yield("", fmt.Errorf("list the %s: %w", folder, err))
			return false
		}
		name, ok := strings.CutSuffix(strings.TrimPrefix(info.Key, prefix), ".json")
		if info.Prefix && name != skip && !g.listScopes(ctx, root, folder, name, skip, yield) {
			return false
		}
		if name = unescape.Replace(name); ok && CheckScope(name) == nil && !yield(name, nil) {
			return false
		}
	}
	return true
}

// scopesNear yields the scopes under .s3fence/<folder>/ that may overlap the prefixes at urls: the scopes of
// enclosing prefixes, then all named scopes, then the scopes of nested prefixes. The first group's names are
// computed, so those scopes need not exist. Later generations of a URL's scope are in the second group.
func (g *Guard) scopesNear(ctx context.Context, root, folder string, urls []string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var above, heads []string
		for _, url := range urls {
			// Such scopes have their fences at the top level of their own bucket.
			if CheckScope(scopename.Of(url)) != nil || root != "" || !strings.HasPrefix(url, g.rootGuard.store.URL("")) {
				continue
			}
			heads = append(heads, scopename.Head(url))
			for folder := range scopename.Folders(url) {
				above = append(above, scopename.Of(folder))
			}
		}
		for _, name := range slices.Backward(above) {
			if !yield(name, nil) {
				return
			}
		}
		named := func(dir, skip string) finder[string] {
			if index := g.options.FenceIndex; index != nil && folder == "scopes" {
				return g.indexedNear(index, root, dir, skip, urls)
			}
			return func(ctx context.Context, yield func(string, error) bool) {
				g.listScopes(ctx, root, folder, dir, skip, func(name string, err error) bool {
					// Every fence counts, since the stored fence of a URL's later generation may list further prefixes.
					beside := folder != "scopes" && !slices.ContainsFunc(urls, func(url string) bool { return !scopename.Beside(name, url) })
					return beside || yield(name, err)
				})
			}
		}
		if heads == nil {
			named("", scopename.Reserved)(ctx, yield)
			return
		}
		below := func(ctx context.Context, yield func(string, error) bool) {
			unlessKnown := func(name string, err error) bool {
				skip := slices.Contains(above, name) || deepSiblings.unrelated(name, urls)
				return skip || yield(name, err)
			}
			for _, head := range heads {
				if !g.listScopes(ctx, root, folder, head, "", unlessKnown) {
					return
				}
			}
		}
		together(ctx, named("", aboveReserved), named(aboveReserved, scopename.Reserved), below)(yield)
	}
}

// indexedNear finds those of the scopes that [Guard.listScopes] would yield whose fences may overlap the prefixes at
// urls, according to index.
func (g *Guard) indexedNear(index *FenceIndex, root, dir, skip string, urls []string) finder[string] {
	return func(ctx context.Context, yield func(string, error) bool) {
		entries, err := index.load(ctx, g.rootGuard.store.URL(RootKey(root, "scopes/"+dir)), func() ([]indexEntry, error) {
			return g.indexEntries(ctx, root, dir, skip)
		})
		if err != nil {
			yield("", err)
			return
		}
		for _, e := range entries {
			if ours, _ := overlap(urls, e.Owns); (ours != "" || e.Unknown) && !yield(e.Scope, nil) {
				return
			}
		}
	}
}

// indexEntries reads the fences of the scopes that [Guard.listScopes] yields.
func (g *Guard) indexEntries(ctx context.Context, root, dir, skip string) (entries []indexEntry, err error) {
	scopes := func(yield func(string, error) bool) { g.listScopes(ctx, root, "scopes", dir, skip, yield) }
	for e, err := range eachScope(scopes, func(scope string) (*indexEntry, error) {
		f, err := g.neighbour(ctx, root, scope, false)
		e := &indexEntry{Scope: scope, Unknown: err != nil}
		if f != nil {
			e.Owns = f.Owns
		}
		return e, ctx.Err()
	}) {
		if err != nil {
			return nil, err
		}
		entries = append(entries, *e)
	}
	return entries, nil
}

// aboveReserved is the parent prefix of [scopename.Reserved].
const aboveReserved = "s3fence/"

// A finder reads from the store, and yields what it finds. Once yield returns false, ctx ends, and
// further results are dropped.
type finder[T any] func(ctx context.Context, yield func(T, error) bool)

// together runs the finders concurrently, and yields their results in the finders' order. So none may
// depend on what another has read. Each blocks on its first result until its turn. An error ends them all.
func together[T any](ctx context.Context, finders ...finder[T]) iter.Seq2[T, error] {
	type result struct {
		found T
		err   error
	}
	return func(yield func(T, error) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		// The end of ctx must drop no result, or an interrupted search would seem to have found nothing.
		unwanted := make(chan struct{})
		defer close(unwanted)

		results := make([]chan result, len(finders))
		for i, find := range finders {
			results[i] = make(chan result)
			running.Go(func() {
				defer close(results[i])
				find(ctx, func(found T, err error) bool {
					select {
					case results[i] <- result{found, err}:
						return true
					case <-unwanted:
						return false
					}
				})
			})
		}
		for _, ofOne := range results {
			for r := range ofOne {
				if !yield(r.found, r.err) || r.err != nil {
					return
				}
			}
		}
	}
}

// eachScope applies do to 16 scopes at a time, and yields the results that are not nil, in the scopes'
// order. An error ends the iteration.
func eachScope[T any](scopes iter.Seq2[string, error], do func(scope string) (*T, error)) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		var results [16]*T
		var errs [len(results)]error
		var running sync.WaitGroup
		n := 0
		flush := func() bool {
			running.Wait()
			for i := range n {
				if ((results[i] != nil || errs[i] != nil) && !yield(results[i], errs[i])) || errs[i] != nil {
					return false
				}
			}
			n = 0
			return true
		}
		for scope, err := range scopes {
			i := n
			results[i] = nil
			errs[i] = err
			if err == nil {
				running.Go(func() { results[i], errs[i] = do(scope) })
			}
			n++
			if n == len(results) && !flush() {
				return
			}
		}
		flush()
	}
}

// neighbour reads the fence of another scope under root. It returns nil unless that is exclusive.
// A damaged fence counts if it still names its prefixes.
func (g *Guard) neighbour(ctx context.Context, root, scope string, skipDamaged bool) (*ExclusiveScope, error) {
	// The Guard keeps no holder for it, since there may be very many.
	key := ScopeFenceKey(root, scope)
	h := &holder{permit: &permit{bounds: g.bounds}, g: g, at: g.rootGuard, scope: scope, key: key, url: g.rootGuard.store.URL(key)}
	obj, body, err := h.get(ctx)
	if errors.Is(err, ErrNotFound) || (err == nil && !IsExclusiveFence(obj.Metadata)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	f, err := parseExclusive(scope, obj, body, g.bounds)
	switch {
	case f != nil:
		f.URL = h.url
	case !skipDamaged:
		return nil, h.broken(ErrCorruptRecord, err.Error())
	}
	return f, nil
}

// ExclusiveScopes reads the fences of all exclusive scopes under the Guard's root, with one
// request per scope of any kind. A damaged fence is an error, unless it still names its prefixes.
func (g *Guard) ExclusiveScopes(ctx context.Context) (scopes []*ExclusiveScope, err error) {
	for f, err := range eachScope(g.Scopes(ctx, "scopes"), func(scope string) (*ExclusiveScope, error) {
		return g.neighbour(ctx, g.options.Root, scope, false)
	}) {
		if err != nil {
			return nil, err
		}
		scopes = append(scopes, f)
	}
	return scopes, nil
}

// overlapping yields the exclusive scopes under root, other than the scope except, that own a part of
// the prefixes at urls.
func (g *Guard) overlapping(ctx context.Context, root, except string, urls []string, skipDamaged bool) iter.Seq2[*ExclusiveScope, error] {
	var siblings atomic.Int64
	return eachScope(g.scopesNear(ctx, root, "scopes", urls), func(scope string) (*ExclusiveScope, error) {
		if scope == except {
			return nil, nil
		}
		f, err := g.neighbour(ctx, root, scope, skipDamaged)
		if f == nil {
			return nil, err
		}
		if ours, _ := overlap(urls, f.Owns); ours != "" {
			return f, nil
		}
		if deepSiblings.add(scope, f.Owns) && siblings.Add(1) == manySiblings {
			deepSiblings.warn(ctx, g.log, urls[0])
		}
		return nil, nil
	})
}

// overlap returns the first pair of prefixes of which one contains the other, if there is one.
func overlap(these, those []string) (this, that string) {
	for _, that := range those {
		for _, this := range these {
			if scopename.Overlap(this, that) {
				return this, that
			}
		}
	}
	return "", ""
}

// root returns the prefix of the holder's root.
func (h *holder) root() string { return strings.TrimSuffix(h.key, ScopeFenceKey("", h.scope)) }
