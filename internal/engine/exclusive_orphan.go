package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// An orphan is an object whose fence record belongs to a scope that can't write its key. Either that scope
// was left and its wait is over, or it is exclusive and owns other prefixes, as after a copy. No owner's
// work is at stake, so a write treats an orphan like an unfenced object.
//
// A record does not say where its scope's fence is. In any doubt, the object is not an orphan. A shared scope can't adopt an
// object, so it has one exception: an object of a named scope that has no fence is an orphan too. An unconverted
// scope need not have a fence, but init has asked whether its writers have ended.

// A writer is the scope that has found another scope's object. tok has the home of its fence.
type writer struct {
	tok    Token
	shared bool
}

// sharedWriter returns the writer of a shared scope. It has no number, so that all tokens share their lookups.
func sharedWriter(id IssuerID, scope, home string) writer {
	return writer{tok: partialToken(id, scope, 0, home), shared: true}
}

// How long the lookup of another scope is cached for that scope's other objects. A result that causes
// a refusal expires sooner, because somebody may be leaving that scope. Lookups are cached per token,
// so a new token reads the fences again.
const (
	orphanMaxAge  = time.Minute
	refusalMaxAge = 5 * time.Second
)

// isOrphan reports whether obj, the object at key, is an orphan for a writer. It fails only if ctx ends.
func (g *Guard) isOrphan(ctx context.Context, by writer, key string, obj Object) (bool, error) {
	_, orphan, err := g.lookUpOrphan(ctx, by, key, obj)
	return orphan, err
}

// lookUpOrphan is [Guard.isOrphan], and also returns the fences that it has found of the object's scope.
func (g *Guard) lookUpOrphan(ctx context.Context, by writer, key string, obj Object) (_ []otherFence, orphan bool, _ error) {
	r, err := ParseRecord(obj.Metadata[RecordKey])
	if foreign := err == nil && !sameCounter(r, recordOf(by.tok)); !foreign {
		return nil, false, nil
	}
	parent := ParentScope(r.Scope)
	if by.shared && cmp.Or(parent, r.Scope) == by.tok.Scope() { // the writer's own fence admits no other counter
		return nil, true, nil
	}

	_, ofURL := scopename.Bucket(r.Scope)
	unconverted := obj.Metadata[rules.RecentKey] != "" || r.State == Deleted // only such a scope has written ledgers and tombstones
	orphans := func(l lookupResult) bool {
		if by.shared && !ofURL {
			return !l.unread && !l.mayWrite(key)
		}
		return l.orphans(r, key, unconverted)
	}
	lookup, err := g.lookUp(ctx, otherScope{name: r.Scope, issuer: r.Issuer, by: by.tok, deleted: r.State == Deleted}, orphans)
	// A derived scope ends with its parent. But a scope with a fence of its own may have such a name too.
	if derived := parent != "" && len(lookup.fences) == 0; err == nil && derived && (!by.shared || !lookup.unread) {
		lookup, err = g.lookUp(ctx, otherScope{name: parent, by: by.tok, deleted: r.State == Deleted}, orphans)
	}
	return lookup.fences, err == nil && orphans(lookup), err
}

// lookUp returns the fences of a scope. It reuses an earlier result for longer if that has the object as an orphan.
func (g *Guard) lookUp(ctx context.Context, scope otherScope, orphans func(lookupResult) bool) (lookupResult, error) {
	cached := g.otherScopes.entry(scope)
	unlock, err := cached.inProgress.lock(ctx)
	if err != nil {
		return lookupResult{}, err
	}
	defer unlock()
	if last := cached.last; age(last.at) < refusalMaxAge || (orphans(last) && age(last.at) < orphanMaxAge) {
		return last, nil
	}
	lookup := g.searchOtherScope(ctx, scope)
	if err := ctx.Err(); err != nil {
		return lookupResult{}, err
	}
	cached.last = lookup
	return lookup, nil
}

// searchOtherScope searches for the fence of a scope: in the bucket that the scope's name contains, or else
// under the token's root and at the top level of the Guard's bucket. For an ambiguous scope it also
// follows signs, and returns no fences if any read fails.
func (g *Guard) searchOtherScope(ctx context.Context, scope otherScope) lookupResult {
	homes := []string{scope.by.Home(), g.store.URL("")}
	if bucket, ofURL := scopename.Bucket(scope.name); ofURL {
		homes = []string{"s3://" + bucket + "/"}
	}
	var unread error
	if scope.ambiguous() {
		var signed []string
		signed, unread = g.signedHomes(ctx, scope)
		homes = append(homes, signed...)
	}
	var fences []otherFence
	for _, home := range slices.Compact(slices.Sorted(slices.Values(homes))) {
		f, err := g.readOther(ctx, scope, home)
		unread = errors.Join(unread, err)
		if f != nil {
			fences = append(fences, *f)
		}
	}
	if len(fences) == 0 && scope.deleted && !scope.ambiguous() {
		fences = g.signedFences(ctx, scope)
	}
	if unread != nil {
		g.log.DebugContext(ctx, "the fence of another scope can't be read", "scope", scope.name, "error", unread)
		if scope.ambiguous() {
			fences = nil
		}
	}
	return lookupResult{at: time.Now(), fences: fences, unread: unread != nil}
}

// signedHomes returns the roots of the scopes with this name that have a sign for a part of the token's prefixes.
func (g *Guard) signedHomes(ctx context.Context, scope otherScope) (homes []string, err error) {
	h, err := g.holderOf(scope.by.Home(), scope.by.Scope())
	if err != nil {
		return nil, err
	}
	top, err := g.under(ctx, g.store.URL(""))
	if err != nil {
		return nil, err
	}
	owns := []string{top.store.URL("")}
	if f := h.last(); f != nil { // a scope that is being created has no fence
		owns = f.Owns
	}
	for sign, err := range top.readSigns(ctx, owns) {
		if err != nil {
			return nil, err
		}
		if sign.Scope == scope.name {
			homes = append(homes, sign.Home)
		}
	}
	return homes, nil
}

// signedFences returns the fences of a converted scope that are under other roots, and have a sign for any prefix in the Guard's bucket.
// Only they can show that the conversion has left out a tombstone's key. What can't be read shows nothing.
func (g *Guard) signedFences(ctx context.Context, scope otherScope) (fences []otherFence) {
	top, err := g.under(ctx, g.store.URL(""))
	if err != nil {
		return nil
	}
	for sign, err := range top.readSigns(ctx, []string{top.Home()}) {
		if err != nil || sign.Scope != scope.name {
			continue
		}
		if f, _ := g.readOther(ctx, scope, sign.Home); f != nil && f.exclusive {
			fences = append(fences, *f)
		}
	}
	return fences
}

// readOther reads the fence under home. If the fence may belong to scope, it returns which keys that
// scope can write.
func (g *Guard) readOther(ctx context.Context, scope otherScope, home string) (*otherFence, error) {
	there, err := g.under(ctx, home)
	if err != nil {
		return nil, err
	}
	s, err := there.ScopeState(ctx, "", scope.name)
	if errors.Is(err, ErrSignpost) {
		return g.behindSignpost(ctx, scope, home), nil
	}
	if err != nil || !scope.mayHave(s) {
		return nil, err
	}
	f := &otherFence{ambiguous: scope.ambiguous(), exclusive: s.Exclusive != nil, current: s.Exclusive}
	ended := IsLeft(s.Claim) && s.Waiting == nil
	// An unconverted scope without a root has a fence in each bucket, which stops its writes to that bucket only.
	ofOtherBucket := home == scopename.Top(home) && home != g.store.URL("")
	switch {
	case s.Exclusive == nil && (!ended || ofOtherBucket):
		f.prefixes = []string{""}
	case !ended:
		f.prefixes = g.prefixesHere(ctx, s.Exclusive, home, scope.by)
	}
	if f.ambiguous {
		owners, err := there.Owners(ctx, "", scope.name)
		if err != nil {
			return nil, err
		}
		for _, o := range owners {
			f.owners = append(f.owners, o.Number)
		}
	}
	return f, nil
}

// behindSignpost is [Guard.readOther] for the fence to which the signpost under home leads. A signpost admits nobody, so the result is
// nil if that fence can't be read.
func (g *Guard) behindSignpost(ctx context.Context, scope otherScope, home string) *otherFence {
	for found, err := range g.followSignposts(ctx, scope.name, home) {
		f := found.fence
		if err != nil || f == nil || scope.ambiguous() || !scope.mayHave(ScopeState{Issuer: f.Issuer, Claim: f.Claim(), Exclusive: f}) {
			continue
		}
		other := &otherFence{exclusive: true, current: f}
		for _, url := range f.Owns {
			if prefix, here := strings.CutPrefix(url, g.store.URL("")); here && !f.gaveBack() {
				other.prefixes = append(other.prefixes, prefix)
			}
		}
		return other
	}
	return nil
}

// mayHave reports whether fence, which is under the scope's name, may be the scope's own. A parent is not exclusive.
func (s otherScope) mayHave(fence ScopeState) bool {
	if s.issuer == (IssuerID{}) {
		return fence.Claim != nil && (fence.Exclusive == nil || fence.Exclusive.Workers)
	}
	return fence.Issuer == s.issuer
}

// prefixesHere returns the key prefixes that f, a fence under home, may own in the Guard's bucket. A
// bucket can have a second name, such as an access point's alias, so a prefix in another bucket counts
// unless that bucket is known to be a different one.
func (g *Guard) prefixesHere(ctx context.Context, f *ExclusiveScope, home string, tok Token) (prefixes []string) {
	keyOf := func(url string) string { return strings.TrimPrefix(url, scopename.Top(url)) }
	apart := map[string]bool{g.store.URL(""): false}
	for _, url := range f.Owns {
		top := scopename.Top(url)
		if _, known := apart[top]; !known {
			apart[top] = g.isApart(ctx, top, keyOf(f.URL), keyOf(tok.Home())+ScopeFenceKey("", tok.Scope()), signpost{Scope: f.Scope, Home: home, Prefix: url}.key())
		}
		if !apart[top] {
			prefixes = append(prefixes, keyOf(url))
		}
	}
	return prefixes
}

// isApart reports whether the bucket at top is certainly not the Guard's, because only one of the two
// has one of the keys. They must be keys whose objects stay once they exist.
func (g *Guard) isApart(ctx context.Context, top string, keys ...string) bool {
	other, err := g.under(ctx, top)
	if err != nil {
		return false
	}
	for _, key := range keys {
		_, there := (&call{g: other}).head(ctx, key, HeadOptions{})
		_, here := (&call{g: g}).head(ctx, key, HeadOptions{})
		if (there == nil && errors.Is(here, ErrNotFound)) || (here == nil && errors.Is(there, ErrNotFound)) {
			return true
		}
	}
	return false
}
