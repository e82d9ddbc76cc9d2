package scope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// LeaveAllOptions configure [LeaveAll].
type LeaveAllOptions struct {
	// DryRun checks, and changes nothing.
	DryRun bool
	// Confirm is called once before any scope is ended, unless all were left already. An error stops
	// LeaveAll. It is required.
	Confirm func(context.Context, Departures) error
}

// Departures says what [LeaveAll] did, or would do. Its fences are as they were before the call.
type Departures struct {
	// Folder is the URL of the prefix, with a trailing slash.
	Folder string
	// Ended are the scopes that it ends, and Earlier counts those that were left before.
	Ended   []*engine.ExclusiveScope
	Earlier int64
	// Staying are the scopes that own part of the prefix, but also something outside it.
	Staying []*engine.ExclusiveScope
	// Tombstones and Staged count the objects that were removed.
	Tombstones, Staged int64
	// Items has those of the shared scopes.
	Items KeyItems
}

// LeaveAll permanently ends every scope that owns nothing outside the prefix at url, and removes
// their tombstones and key items. It claims all scopes before it waits for any. It also ends a URL scope
// whose fence is lost, and any scope whose fence was restored. Repeating it finishes an interrupted call.
//
// If a job is using one of the scopes, LeaveAll changes nothing and returns [engine.ErrLeaseHeld].
// If there is no such scope, it returns [engine.ErrNotFound], or [engine.ErrScopeMismatch] if a
// larger scope owns part of the prefix.
func LeaveAll(ctx context.Context, at site.Site, url string, o LeaveAllOptions) (_ Departures, err error) {
	l := leavingAll{at: at.At(""), roots: make(map[string]root)}
	if l.Folder, err = Given(ctx, l.at, url); err != nil {
		return l.Departures, err
	}
	if err := l.find(ctx); err != nil {
		return l.Departures, err
	}
	if err := each(ctx, l.members, l.checkIdle); err != nil || o.DryRun {
		return l.Departures, err
	}
	if len(l.Ended) > 0 {
		if err := o.Confirm(ctx, l.Departures); err != nil {
			return l.Departures, err
		}
		if err := each(ctx, l.members, l.checkIdle); err != nil { // a job may have started meanwhile
			return l.Departures, err
		}
	}
	if err = l.end(ctx); err == nil {
		err = l.clear(ctx)
	}
	if w, ok := errors.AsType[*engine.WaitError](err); ok {
		err = w.Err // a WaitError would wrongly say that nothing was written
	}
	if err != nil {
		err = fmt.Errorf("some scopes under %s may have been left; repeat this to finish: %w", l.Folder, err)
	}
	return l.Departures, err
}

// leavingAll is one call of LeaveAll.
type leavingAll struct {
	Departures
	at      site.Site
	roots   map[string]root // by URL
	members []*member
}

// A root has Guards for the prefix's bucket, for the scopes whose fences are under one root.
type root struct {
	site site.Site
	// noWait refuses to wait, and waiting does as the user has asked.
	noWait, waiting *engine.Guard
}

// A member is a scope that owns nothing outside the prefix.
type member struct {
	root
	fence *engine.ExclusiveScope
	// broken is set if the fence is lost or damaged, so that it has to be rebuilt.
	broken bool
	lease  LeaseWatch
	// quiet is when the scope's request-expiry wait ends, and left is set once the wait is over.
	quiet time.Time
	left  *engine.LeftScope
}

func (m *member) wasLeft() bool { return engine.IsLeft(m.fence.Claim()) }

// find collects the members.
func (l *leavingAll) find(ctx context.Context) error {
	g, err := l.at.Guard(ctx, bucketOf(l.Folder))
	if err != nil {
		return err
	}
	fenced := make(map[string]bool)
	for f, err := range g.Overlapping(ctx, l.Folder) {
		if err != nil {
			return err
		}
		fenced[f.Scope] = true
		if within(f, l.Folder) {
			l.members = append(l.members, &member{fence: f})
		} else if !engine.IsLeft(f.Claim()) {
			l.Staying = append(l.Staying, f)
		}
	}
	lost, err := l.findLost(ctx, fenced)
	if err != nil {
		return err
	}
	if l.members = append(l.members, lost...); len(l.members) == 0 {
		return l.nothing(g.Home())
	}
	for _, m := range l.members {
		if m.root, err = l.root(ctx, m.fence.Home()); err != nil {
			return err
		}
		if m.wasLeft() {
			l.Earlier++
		} else {
			l.Ended = append(l.Ended, m.fence)
		}
	}
	return nil
}

// nothing returns the error for a prefix without members. home is the user's root.
func (l *leavingAll) nothing(home string) error {
	if len(l.Staying) == 0 {
		return engine.WithCures(fmt.Errorf("%w: no scope owns a part of %s", engine.ErrNotFound, l.Folder),
			engine.Fix("to leave an unconverted scope, which owns no prefix, pass --scope instead of -r"))
	}
	f := l.Staying[0]
	refusal := &engine.Refusal{Reason: engine.ErrScopeMismatch, URL: l.Folder, Detail: "no scope lies wholly inside it, so nothing was changed"}
	return engine.WithCures(refusal, ending(CureEndScope, f, Touching(f, l.Folder), home))
}

// root opens the root at home, once.
func (l *leavingAll) root(ctx context.Context, home string) (r root, err error) {
	if r, ok := l.roots[home]; ok {
		return r, nil
	}
	r.site = l.at.At(home)
	r.site.Root = ""
	if r.waiting, err = r.site.Guard(ctx, bucketOf(l.Folder)); err != nil {
		return r, err
	}
	noWait := r.site
	noWait.Options.NoWait = true
	if r.noWait, err = noWait.Guard(ctx, bucketOf(l.Folder)); err != nil {
		return r, err
	}
	l.roots[home] = r
	return r, r.noWait.CheckStore(ctx, true)
}

// checkIdle refuses a member whose lease is being renewed, or whose owner holds a valid permit.
func (l *leavingAll) checkIdle(ctx context.Context, m *member) error {
	if m.wasLeft() {
		return nil
	}
	if err := m.checkLease(ctx); err != nil || m.broken {
		return err
	}
	f, err := m.noWait.ExclusiveScope(ctx, m.fence.Home(), m.fence.Scope)
	switch {
	case errors.Is(err, engine.ErrBrokenFence):
		m.broken = true
		return nil
	case err != nil:
		return err
	case !within(f, l.Folder):
		return &engine.Refusal{
			Reason: engine.ErrScopeMismatch, URL: l.Folder,
			Detail: "scope " + f.Scope + " has just got a prefix outside it, so nothing was changed: repeat this",
		}
	}
	return CheckPermits(f)
}

func (m *member) checkLease(ctx context.Context) error {
	f := m.fence
	if f.Issuer.Numbered() || f.Workers { // they have no lease
		return nil
	}
	var leases issuer.ExclusiveIssuer
	var id engine.IssuerID
	var err error
	_, ofURL := Bucket(f.Scope)
	if ofURL {
		leases, id, _, err = m.site.Peek(ctx, f.Scope)
	} else if leases, err = m.site.For(f.Scope).WithCounterAtHome(ctx, f.Home(), f.Scope, f.Issuer).Issuer(ctx); err == nil {
		id, _, err = leases.Peek(ctx, f.Scope)
	}
	switch {
	// A URL scope without a counter has no lease. But if a fence shows that the counter is in a table, the lease may
	// only be out of sight.
	case ofURL && errors.Is(err, engine.ErrIssuerRefuses) && (m.broken || !pointer.IsID(f.Issuer)):
		return nil
	case err != nil:
		return fmt.Errorf("look at the lease of scope %s: %w", f.Scope, err)
	case !ofURL && id != f.Issuer:
		return &issuer.Error{
			Source: "this issuer", Scope: f.Scope, Detail: "its fence is that of another counter, so its lease can't be seen",
			Cures: []engine.Cure{{Kind: engine.CureOtherIssuer}},
		}
	}
	return m.lease.Check(ctx, leases, f.Scope)
}

// end claims all members, and then waits for the one with the longest request-expiry wait.
func (l *leavingAll) end(ctx context.Context) error {
	if err := each(ctx, l.members, func(ctx context.Context, m *member) error { return m.claim(ctx) }); err != nil {
		return err
	}
	waiting := slices.DeleteFunc(slices.Clone(l.members), func(m *member) bool { return m.quiet.IsZero() })
	if len(waiting) == 0 {
		return nil
	}
	slices.SortFunc(waiting, func(a, b *member) int { return b.quiet.Compare(a.quiet) })
	for _, m := range waiting { // later members wait only if a hand-over shortened the first wait
		if err := m.leave(ctx, m.waiting); err != nil {
			return err
		}
	}
	return nil
}

// claim makes the member's tokens stale, and notes the wait that remains.
func (m *member) claim(ctx context.Context) error {
	if m.broken {
		if err := m.rebuild(ctx); err != nil {
			return err
		}
	}
	err := m.leave(ctx, m.noWait)
	if r, ok := errors.AsType[*engine.Refusal](err); ok && r.Reason == engine.ErrLeaseHeld {
		m.quiet = r.PossibleFrom
		return nil
	}
	if m.wasLeft() && errors.Is(err, engine.ErrBrokenFence) { // even a restored copy of such a fence refuses every token
		return nil
	}
	return err
}

func (m *member) leave(ctx context.Context, g *engine.Guard) (err error) {
	m.left, err = g.Leave(ctx, m.fence.Home(), m.fence.Scope, m.fence.Issuer)
	return err
}

// clear removes the members' tombstones, staged objects and key items.
func (l *leavingAll) clear(ctx context.Context) error {
	for home, r := range l.roots {
		left := make(map[string]*engine.LeftScope)
		named := false
		for _, m := range l.members {
			if m.left != nil && m.fence.Home() == home {
				_, ofURL := Bucket(m.fence.Scope)
				named = named || !ofURL
				left[m.fence.Scope] = m.left
			}
		}
		if named { // only a named scope can have been unconverted
			if err := l.removeTombstones(ctx, r.noWait, left); err != nil {
				return err
			}
		}
		if err := l.removeStaged(ctx, r.noWait, left); err != nil {
			return err
		}
	}
	for _, m := range l.members {
		if m.left != nil && m.fence.Workers {
			if err := l.Items.removeAt(ctx, m.site, m.fence, m.left); err != nil {
				return err
			}
		}
	}
	return nil
}

// writer returns the scope among left that has written r, which may be nil.
func writer(left map[string]*engine.LeftScope, r *engine.Record) *engine.LeftScope {
	if r == nil {
		return nil
	}
	return cmp.Or(left[r.Scope], left[engine.ParentScope(r.Scope)])
}

func (l *leavingAll) removeStaged(ctx context.Context, g *engine.Guard, left map[string]*engine.LeftScope) error {
	prefix, inBucket := strings.CutPrefix(g.Home(), g.Store().URL(""))
	if !inBucket {
		prefix = ""
	}
	for info, err := range g.Walk(ctx, engine.RootKey(prefix, "staging/"), &engine.WalkOptions{Own: true}) {
		var removed bool
		if scope := writer(left, info.Record); scope != nil {
			removed, err = scope.Remove(ctx, info.Key)
		}
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return err
		}
		if removed {
			l.Staged++
		}
	}
	return nil
}
