package scope

// This file ends a scope for workers. Workers hold neither a lease nor permits, so nothing shows whether they are
// running, and the scope can be ended without its fence, its pointer or its counter.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// KeyItems says what has become of the key items of scopes for workers that were left.
type KeyItems struct {
	Removed int64
	// Kept has a phrase for each scope whose items were not removed, which says why.
	Kept []string
}

// workersFence returns the fence of a scope if that scope is for workers, and otherwise nil. near is a URL under its
// prefix. If the fence is lost or damaged, the result has only what is needed to end the scope.
func (s Admin) workersFence(ctx context.Context, name, near string) (*engine.ExclusiveScope, error) {
	bucket, ofURL := scopename.Bucket(name)
	if !ofURL || s.URLs == nil {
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

// IsForWorkers reports whether anything shows that the scope with this name, at url, is for workers.
func (s Admin) IsForWorkers(ctx context.Context, name, url string) bool {
	f, _ := s.workersFence(ctx, name, url)
	return f != nil
}

// leaveWorkers is [Admin.Leave] for a scope for workers, whose fence is f.
func (l *leaving) leaveWorkers(ctx context.Context, url string, f *engine.ExclusiveScope, o LeaveOptions) (err error) {
	l.home = HomeOf(f)
	l.id = f.Issuer
	l.Fence = engine.ScopeState{URL: f.URL, Issuer: f.Issuer, Claim: f.Claim(), Exclusive: f}
	if err := l.openFolder(ctx, url); err != nil {
		return err
	}
	l.countUploads(ctx)
	already := engine.IsLeft(l.Fence.Claim)
	if !already {
		if err := cmp.Or(l.checkFolder(ctx), l.g.CheckStore(ctx, true)); err != nil {
			return err
		}
	}
	if o.DryRun {
		return nil
	}
	if !already && o.Confirm != nil {
		if err := o.Confirm(ctx, l.Departure); err != nil {
			return err
		}
	}
	if _, err := l.g.EndWorkers(ctx, l.home, l.scope, l.id, f.Owns); err != nil {
		return fmt.Errorf("scope %s may have been left; repeat this to finish: %w", l.scope, err)
	}
	left, err := l.g.Leave(ctx, l.home, l.scope, l.id)
	if err == nil {
		err = l.Items.remove(ctx, *l.URLs, f, left)
	}
	if w, ok := errors.AsType[*engine.WaitError](err); ok {
		err = w.Err // a WaitError would wrongly say that nothing was written
	}
	if err != nil {
		return fmt.Errorf("scope %s was left, but its key items may remain; repeat this to remove them: %w", l.scope, err)
	}
	return nil
}

// remove deletes the key items of a scope for workers that was left. f is its fence.
func (k *KeyItems) remove(ctx context.Context, at site.Site, f *engine.ExclusiveScope, left *engine.LeftScope) error {
	table, whyNot, err := itemTable(ctx, at.For(f.Scope), f)
	if err != nil {
		return err
	}
	if table == nil {
		k.Kept = append(k.Kept, "the key items of "+f.Owns[0]+", because "+whyNot)
		return nil
	}
	n, err := left.RemoveItems(ctx, table)
	k.Removed += n
	if sdkerr.Code(err) == "ResourceNotFoundException" { // the table was deleted
		return nil
	}
	return err
}

// itemTable returns the table that has the key items of the scope whose fence is f, or else why they must stay. at is
// the scope's site.
func itemTable(ctx context.Context, at site.Site, f *engine.ExclusiveScope) (table engine.WorkerTable, whyNot string, err error) {
	p, err := at.ReadPointer(ctx)
	if err != nil {
		return nil, "", err
	}
	if p == nil {
		if it := unpointedItem(ctx, at, f.Scope, f.Issuer); it.counter != nil || (it.issuer != nil && (at.Embedded || at.ChoseTable())) {
			return private.Lookup[engine.WorkerTable](it.issuer), "", nil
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
	return private.Lookup[engine.WorkerTable](counter), "", nil
}
