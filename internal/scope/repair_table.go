package scope

// This file repairs the counter of a URL scope that gets its tokens from a table.

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// skipped is how many numbers a repair of a counter leaves out. A number that was issued but never claimed is
// recorded nowhere else, and its token would outrank those of later owners.
const skipped = rules.RepairGap

// An item is the counter of a URL scope in one table.
type item struct {
	issuer issuer.ExclusiveIssuer
	arn    string
	// counter is nil if the item or its table does not exist. moved means that it is a restored copy.
	counter *issuer.Counter
	moved   bool
}

func (it *item) read(ctx context.Context, name string) error {
	plan, err := peekCounter(ctx, it.issuer, name)
	it.counter = plan.Before
	it.moved = plan.Moved
	if errors.Is(err, engine.ErrIssuerRefuses) {
		return nil
	}
	return err
}

// pointedItem reads the item with this id in the table of p.
func (s *survey) pointedItem(ctx context.Context, name string, p pointer.Pointer, id engine.IssuerID) (it item, err error) {
	p.Issuer = id
	it.arn = p.Table
	if it.issuer, err = s.URLs.For(name).Follow(ctx, &p); err == nil {
		err = it.read(ctx, name)
	}
	return it, err
}

// ownItem reads the item with this id in the site's own table.
func ownItem(ctx context.Context, at site.Site, name string, id engine.IssuerID) (it item, err error) {
	table, err := at.For(name).OwnTable(ctx)
	if err != nil {
		return it, ofMissingTable(err)
	}
	it = item{issuer: table.ForURLScope(name, id), arn: dynamo.Of(table).ARN}
	err = it.read(ctx, name)
	return it, err
}

// ofMissingTable replaces the fixes for a table that does not exist. They suggest the scope's init, which creates no
// table for an existing scope, and refers back to the repair.
func ofMissingTable(err error) error {
	e, ok := errors.AsType[*issuer.Error](err)
	if !ok || !isMissingTable(e) {
		return err
	}
	return engine.WithCures(&issuer.Error{Source: e.Source, Detail: e.Detail, Err: e.Err},
		engine.Cure{Kind: engine.CureOtherIssuer},
		engine.Fix("if the old table is gone for good and has no backup, create an empty one with init --issuer "+e.Source+", and repeat this"))
}

// findPointed reads the counter that p names into at. The plan reads the item that it chooses again, and reports errors.
func (s *survey) findPointed(ctx context.Context, name string, at *location, p *pointer.Pointer) error {
	at.pointer = p
	at.counter = issuer.Counter{Issuer: p.Issuer}
	it, err := s.pointedItem(ctx, name, *p, p.Issuer)
	if at.counted = it.counter != nil && !it.moved; at.counted {
		at.counter.Number = it.counter.Number
	}
	if errors.Is(err, engine.ErrStoreUnsafe) { // the bucket may be a copy
		return err
	}
	return nil
}

// chooseItem returns the item that the scope is to use. p is its pointer, or nil if that is lost. The item exists,
// unless the user has named its table: a pointer may have been edited, and the default table may be unrelated.
func (s *survey) chooseItem(ctx context.Context, name string, p *pointer.Pointer, id engine.IssuerID) (it item, err error) {
	switch {
	case s.URLs.ChoseTable() && p != nil && s.all:
		return s.itemOfAll(ctx, name, *p, id)
	case s.URLs.ChoseTable():
		return ownItem(ctx, *s.URLs, name, id)
	case p == nil:
		if it, err = ownItem(ctx, *s.URLs, name, id); it.counter != nil || ctx.Err() != nil { // there may be no default table
			return it, err
		}
		return it, s.unnamedTable(name, "its counter was in a DynamoDB table, and the pointer to that table is lost")
	}
	if it, err = s.pointedItem(ctx, name, *p, id); it.counter != nil || err != nil {
		return it, err
	}
	return it, s.unnamedTable(name, "its pointer names "+p.URL()+", but its counter is not there")
}

// itemOfAll is [survey.chooseItem] for a repair of all scopes, which may belong to several tables. A scope moves to the
// named table only if that has a restored or newer copy of its item, or if its own item is gone.
func (s *survey) itemOfAll(ctx context.Context, name string, p pointer.Pointer, id engine.IssuerID) (item, error) {
	named, err := ownItem(ctx, *s.URLs, name, id)
	if err != nil || named.moved {
		return named, err
	}
	pointed, err := s.pointedItem(ctx, name, p, id)
	if err == nil && (pointed.counter == nil || (named.counter != nil && named.counter.Number > pointed.counter.Number)) {
		return named, nil
	}
	return pointed, err
}

func (s *survey) unnamedTable(name, found string) error {
	return engine.WithCures(s.refuse(name, found+", so nothing was changed"),
		engine.Fix("repeat this with --issuer dynamodb://TABLE, for the table that has the counter, or in which it is to be recreated"))
}

// isInTable reports whether the counter of a scope belongs in a table. id is that of its fence, its objects or
// its counter.
func (s *survey) isInTable(name string, at location, id engine.IssuerID) bool {
	_, ofURL := scopename.Bucket(name)
	inBucket := at.counted && at.homed && at.counter.Issuer == id // a random id can look like that of a table's counter
	return at.pointer != nil || (ofURL && s.URLs != nil && pointer.IsID(id) && !inBucket)
}

// checkFreeKey refuses to repair a scope that has another object in place of its pointer.
func (s *survey) checkFreeKey(ctx context.Context, r *Repair) error {
	plan, err := s.Issuer.Reconcile(ctx, r.Scope, r.options)
	if err != nil || plan.Before == nil {
		return err
	}
	url := r.options.Home + engine.ScopeKey("", "counters", r.Scope)
	return engine.WithCures(s.refuse(r.Scope, "its tokens come from a DynamoDB table, but a counter has replaced the pointer to that table, so nothing was changed"),
		engine.Fix("delete "+url+" with another tool, and repeat this"))
}

// planInTable completes the plan r, whose options are set. p and fence are the scope's, or nil if they are lost.
func (s *survey) planInTable(ctx context.Context, r *Repair, p *pointer.Pointer, fence *engine.ExclusiveScope) (err error) {
	if p == nil {
		if err := s.checkFreeKey(ctx, r); err != nil {
			return err
		}
	}
	id := r.options.Issuer
	var it item
	if workers, known := forWorkers(fence, p, nil); s.URLs.Embedded && (workers || !known) {
		it, err = embeddedItem(ctx, *s.URLs, r.Scope)
	} else {
		it, err = s.chooseItem(ctx, r.Scope, p, id)
	}
	if err != nil {
		return err
	}
	r.IssuerName = dynamo.Scheme + it.arn
	if it.arn == "" {
		r.IssuerName = "the embedded store"
	}
	r.site.Issuer = it.issuer
	r.table = it.arn
	r.pointer = p
	r.InTable = true
	r.Repoint = p == nil || p.Table != it.arn || p.Issuer != id
	switch workers, known := forWorkers(fence, p, it.counter); {
	case workers, !known && (s.URLs.Embedded || (s.Shared && !s.all) || hasKeyItems(ctx, it.issuer, r.Scope, id)):
		return s.planWorkers(ctx, r, fence)
	case !known:
		s.assumeExclusive(r)
	}
	if r.Counter, err = it.issuer.Reconcile(ctx, r.Scope, r.options); err != nil {
		return err
	}
	interrupted := r.Counter.After.Number-r.options.AtLeast >= skipped // a repair has skipped numbers, but claimed none
	if !r.Counter.Changed && !r.Repoint && !interrupted {
		return nil
	}
	r.options.AtLeast = r.Counter.After.Number + skipped
	if r.Rebuild != "" {
		floor, err := r.aboveEarlierSkips(ctx)
		if err != nil {
			return err
		}
		r.options.AtLeast = max(r.options.AtLeast, floor)
	}
	r.Counter, err = it.issuer.Reconcile(ctx, r.Scope, r.options)
	return err
}

// aboveEarlierSkips returns a number above those that earlier repairs have skipped to, for a scope whose fence no
// longer records them. It counts one skip for each second of the store's clock.
func (r *Repair) aboveEarlierSkips(ctx context.Context) (int64, error) {
	g, root, err := r.site.open(ctx, r.home.Home(), r.home.Home())
	if err != nil {
		return 0, err
	}
	fence, err := g.Store().Head(ctx, engine.ScopeFenceKey(root, r.Scope), engine.HeadOptions{})
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return 0, err
	}
	if fence.Date.IsZero() {
		return 0, fmt.Errorf("%w: the store sends no Date header", engine.ErrUnsupported)
	}
	return fence.Date.Unix() * skipped, nil
}

// repoint writes the scope's pointer, if that is planned.
func (r *Repair) repoint(ctx context.Context) error {
	if !r.Repoint {
		return nil
	}
	written, err := r.site.URLs.For(r.Scope).Point(ctx, pointer.Pointer{Table: r.table, Issuer: r.options.Issuer, Workers: r.Workers}, r.pointer)
	if err == nil && !written {
		err = fmt.Errorf("the pointer of scope %s has changed during the repair: repeat it", r.Scope)
	}
	return err
}

// claimSkipped raises the fence to the last skipped number. That fences out every old token, and records the
// skip in the bucket, where the next repair finds it.
func (r *Repair) claimSkipped(ctx context.Context) error {
	if r.home == nil { // the scope has no fence
		return nil
	}
	tok, err := engine.NewToken(r.options.Issuer, r.Scope, r.options.AtLeast)
	if err == nil {
		tok, err = tok.Exclusive(r.home.Home())
	}
	if err != nil {
		return err
	}
	at := r.site.URLs.For(r.Scope)
	at.Options.NoWait = true
	bucket, _ := scopename.Bucket(r.Scope)
	g, err := at.Guard(ctx, bucket)
	if err != nil {
		return err
	}
	// The next owner waits for the requests in flight. If it has begun already, the fence is high enough.
	if _, err = g.Claim(ctx, tok, nil); errors.Is(err, engine.ErrLeaseHeld) || errors.Is(err, engine.ErrStale) {
		return nil
	}
	return err
}
