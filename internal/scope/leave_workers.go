package scope

// This file ends a shared scope. Workers hold neither a lease nor permits, so nothing shows whether they are
// running, and the scope can be ended without its fence, its pointer or its counter.

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// KeyItems says what has become of the key items of shared scopes that were left.
type KeyItems struct {
	Removed int64
	// Kept has a phrase for each scope whose items were not removed, which says why.
	Kept []string
}

func (l *leaving) isShared() bool { return l.Fence.Exclusive != nil && l.Fence.Exclusive.Workers }

// findShared is [leaving.find] for a shared scope. It finds nothing if the scope is of another kind.
func (l *leaving) findShared(ctx context.Context, url string) (err error) {
	var f *engine.ExclusiveScope
	if _, ofURL := Bucket(l.scope); ofURL {
		f, err = l.sharedURLFence(ctx, l.scope, url)
	} else {
		f = l.sharedNamedFence(ctx, url)
	}
	if f == nil {
		return err
	}
	l.home = f.Home()
	l.id = f.Issuer
	l.Fence = engine.ScopeState{URL: f.URL, Issuer: f.Issuer, Claim: f.Claim(), Exclusive: f}
	return l.openFolder(ctx, url)
}

// sharedNamedFence is [Admin.sharedURLFence] for a named scope, and switches l to the issuer of a shared one. It ignores
// errors, which [leaving.find] then reports.
func (l *leaving) sharedNamedFence(ctx context.Context, url string) *engine.ExclusiveScope {
	s, _ := l.of(ctx, l.scope, url, "")
	var c issuer.Counter
	if s.Issuer != nil {
		if plan, _ := peekCounter(ctx, s.Issuer, l.scope); plan.Before != nil {
			c = *plan.Before
		}
	}
	g, _, err := s.open(ctx, url, c.Home)
	if err != nil {
		return nil
	}
	f, err := g.ExclusiveScope(ctx, c.Home, l.scope)
	if misdated, ok := errors.AsType[engine.MisdatedFence](err); ok {
		f = misdated.Fence
	} else if errors.Is(err, engine.ErrBrokenFence) && c.Shared && c.Home != "" {
		l.guessed = true
		f = &engine.ExclusiveScope{
			Scope: l.scope, Issuer: c.Issuer, Workers: true, Owns: []string{strings.TrimSuffix(url, "/") + "/"}, URL: c.Home + engine.ScopeFenceKey("", l.scope),
		}
	}
	if f == nil || !f.Workers {
		return nil
	}
	l.Admin, _ = s.of(ctx, l.scope, url, f.Home())
	return f
}

// sharedURLFence returns the fence of a URL scope if that scope is shared, and otherwise nil. near is a URL under its
// prefix. If the fence is lost or damaged, the result has only what is needed to end the scope.
func (s Admin) sharedURLFence(ctx context.Context, name, near string) (*engine.ExclusiveScope, error) {
	bucket, _ := scopename.Bucket(name)
	if s.URLs == nil {
		return nil, nil
	}
	top := "s3://" + bucket + "/"
	g, _, err := s.open(ctx, top, top)
	if err != nil {
		return nil, err
	}
	fence, err := g.ExclusiveScope(ctx, top, name)
	if misdated, ok := errors.AsType[engine.MisdatedFence](err); ok {
		fence, err = misdated.Fence, nil
	} else if errors.Is(err, engine.ErrBrokenFence) {
		url, known := scopename.URL(name, near)
		if !known {
			return nil, nil
		}
		fence = &engine.ExclusiveScope{Scope: name, Owns: []string{url}, URL: top + engine.ScopeFenceKey("", name)}
		err = findKind(ctx, *s.URLs, g, fence)
	}
	if err != nil || !fence.Workers {
		return nil, err
	}
	return fence, nil
}

// findKind sets Workers in lost, which stands in for the unreadable fence of a URL scope in g's bucket. It also sets the
// issuer id, if lost has none and anything shows it.
func findKind(ctx context.Context, at site.Site, g *engine.Guard, lost *engine.ExclusiveScope) error {
	p, err := at.For(lost.Scope).ReadPointer(ctx)
	if err != nil {
		return err
	}
	if p == nil {
		plan, err := peekCounter(ctx, Counter(g.Store()), lost.Scope)
		if c := plan.Before; err == nil && c != nil && c.Shared {
			lost.Issuer = cmp.Or(lost.Issuer, c.Issuer)
			lost.Workers = true
			return nil
		}
	}
	var it item
	if p != nil {
		lost.Issuer = cmp.Or(lost.Issuer, p.Issuer)
	} else {
		if lost.Issuer == (engine.IssuerID{}) {
			if lost.Issuer, err = tracedIssuer(ctx, g, lost); err != nil {
				return err
			}
		}
		if it = unpointedItem(ctx, at, lost.Scope, lost.Issuer); it.counter != nil {
			lost.Issuer = cmp.Or(lost.Issuer, it.counter.Issuer)
		}
	}
	workers, known := forWorkers(nil, p, it.counter)
	lost.Workers = workers || (!known && at.Embedded && pointer.IsID(lost.Issuer)) // its jobs count in the bucket
	if !known && !lost.Workers && lost.Issuer != (engine.IssuerID{}) {
		lost.Workers = hasKeyItems(ctx, Counter(g.Store()), lost.Scope, lost.Issuer)
	}
	return ctx.Err()
}

// tracedIssuer returns the issuer id in the traces of a scope, or zero.
func tracedIssuer(ctx context.Context, g *engine.Guard, lost *engine.ExclusiveScope) (none engine.IssuerID, err error) {
	for t, err := range g.Traces(ctx, lost.Owns[0]) {
		if err != nil {
			return none, err
		}
		if t.Scope == lost.Scope && t.Issuer != none {
			return t.Issuer, nil
		}
	}
	return none, nil
}

// unpointedItem looks for the counter of a scope without a pointer in the site's own issuer. That may be unrelated or
// missing, so a failure only means that no counter is found.
func unpointedItem(ctx context.Context, at site.Site, name string, id engine.IssuerID) (it item) {
	if at.Embedded {
		it, _ = embeddedItem(ctx, at, name)
	} else if pointer.IsID(id) {
		it, _ = ownItem(ctx, at, name, id)
	}
	return it
}

// IsShared reports whether anything shows that the scope with this name, at url, is shared.
func (s Admin) IsShared(ctx context.Context, name, url string) bool {
	l := leaving{Admin: s, scope: name}
	return l.findShared(ctx, url) == nil && l.isShared()
}

// removeItems deletes the key items of a shared scope that was left.
func (l *leaving) removeItems(ctx context.Context, left *engine.LeftScope) error {
	if _, ofURL := Bucket(l.scope); ofURL {
		return l.Items.removeAt(ctx, *l.URLs, l.Fence.Exclusive, left)
	}
	return l.Items.removeNamed(ctx, l.Issuer, l.Fence.Exclusive, left)
}

// removeAt deletes the key items of a shared scope that was left, from an issuer of the site. f is its fence.
func (k *KeyItems) removeAt(ctx context.Context, at site.Site, f *engine.ExclusiveScope, left *engine.LeftScope) error {
	at = at.For(f.Scope)
	if _, ofURL := Bucket(f.Scope); !ofURL {
		iss, err := at.WithCounterAtHome(ctx, f.Home(), f.Scope, f.Issuer).Issuer(ctx)
		if err != nil {
			k.keep(f, "the issuer could not be opened: "+err.Error())
			return ctx.Err()
		}
		return k.removeNamed(ctx, iss, f, left)
	}
	table, whyNot, err := itemTable(ctx, at, f)
	switch {
	case err != nil:
		return err
	case table == nil:
		k.keep(f, whyNot)
		return nil
	}
	return k.remove(ctx, table, left)
}

// removeNamed deletes the key items of a named scope from iss, which may be nil or unrelated.
func (k *KeyItems) removeNamed(ctx context.Context, iss issuer.ExclusiveIssuer, f *engine.ExclusiveScope, left *engine.LeftScope) error {
	const elsewhere = "its counter is not at this issuer: to remove them, repeat this with the scope's issuer"
	if iss == nil {
		k.keep(f, elsewhere)
		return nil
	}
	plan, err := peekCounter(ctx, iss, f.Scope)
	if err != nil && !errors.Is(err, engine.ErrIssuerRefuses) {
		return err
	}
	c := plan.Before
	switch counted := c != nil && c.Issuer == f.Issuer; {
	case counted && c.Home != "" && c.Home != f.Home():
		k.keep(f, "its counter names the fence under "+c.Home+": if this one is a copy, the original's workers still need them")
	case counted, hasKeyItems(ctx, iss, f.Scope, f.Issuer):
		return k.remove(ctx, tableOf(iss), left)
	default:
		k.keep(f, elsewhere)
	}
	return ctx.Err()
}

func (k *KeyItems) keep(f *engine.ExclusiveScope, why string) {
	k.Kept = append(k.Kept, "the key items of "+ShownName(f)+", because "+why)
}

func (k *KeyItems) remove(ctx context.Context, table engine.WorkerTable, left *engine.LeftScope) error {
	n, err := left.RemoveItems(ctx, table)
	k.Removed += n
	if sdkerr.Code(err) == "ResourceNotFoundException" { // the table was deleted
		return nil
	}
	return err
}

// itemTable returns the table that has the key items of the URL scope whose fence is f, or else why they must stay. at is
// the scope's site.
func itemTable(ctx context.Context, at site.Site, f *engine.ExclusiveScope) (table engine.WorkerTable, whyNot string, err error) {
	p, err := at.ReadPointer(ctx)
	if err != nil {
		return nil, "", err
	}
	if p == nil && (at.CountsInBucket() || !pointer.IsID(f.Issuer)) {
		bucket, err := at.Issuer(ctx)
		return tableOf(bucket), "", err
	}
	if p == nil {
		if it := unpointedItem(ctx, at, f.Scope, f.Issuer); it.counter != nil || (it.issuer != nil && (at.Embedded || at.ChoseTable())) {
			return tableOf(it.issuer), "", nil
		}
		return nil, "the pointer to their table is lost: to remove them, repeat this with the issuer " + dynamo.Scheme + "TABLE", ctx.Err()
	}
	bucket, err := at.Bucket(ctx, bucketOf(f.URL))
	if err != nil {
		return nil, "", err
	}
	if p.Store != pointer.Fingerprint(bucket.Endpoint) {
		return nil, "the scope was created at another endpoint: if this bucket is a copy, the original's workers still need them", nil
	}
	counter, err := at.Follow(ctx, p)
	if err != nil {
		return nil, "", err
	}
	return tableOf(counter), "", nil
}
