package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// StatusOptions select the scopes of [Site.Status].
type StatusOptions struct {
	// URL is in the bucket whose root has the fences. Default: only the fences of exclusive scopes
	// are read, where their counters say.
	URL string
	// Scope selects one scope, which needs no permission to list. Default: all that have a fence
	// or a counter.
	Scope string
}

// A ScopeStatus is the state of one scope.
type ScopeStatus struct {
	Scope string
	// Counter is nil if there is none, or if it can't be read.
	Counter *issuer.Counter
	// Fence has no URL if there was no root to look under.
	Fence guard.ScopeState
	// Lease is zero if the scope was never leased.
	Lease issuer.LeaseRecord
	// Owners are the last that claimed the scope, newest first.
	Owners []guard.Owner
	// Problems are what stops the scope's writers, and what could not be read.
	Problems []error
}

// ErrUnlisted means that the fences or the counters could not be listed.
var ErrUnlisted = errors.New("scopes may be missing")

// Status yields the state of each scope: first those with a fence, in the order of its key, then
// those that only have a counter. [guard.ProfileScope] is left out unless it has a problem or is
// selected. Status changes nothing, and holds 16 scopes at a time.
//
// An error is about the whole site: a store that is not proven, [ErrUnlisted], or a selected
// scope that does not exist ([guard.ErrNotFound]). Status goes on with what it can still read.
func (s Site) Status(ctx context.Context, o StatusOptions) iter.Seq2[ScopeStatus, error] {
	return func(yield func(ScopeStatus, error) bool) {
		in := &inspection{Site: s, StatusOptions: o, homes: make(map[string]home)}
		if err := in.begin(ctx); err != nil {
			yield(ScopeStatus{}, err)
			return
		}
		if in.unproven != nil && !yield(ScopeStatus{}, in.unproven) {
			return
		}
		if o.Scope != "" {
			yield(in.one(ctx))
			return
		}
		in.all(ctx, yield)
	}
}

// An inspection is one call of Status.
type inspection struct {
	Site
	StatusOptions
	root     *guard.Guard // nil without a URL
	unproven error

	mu    sync.Mutex
	homes map[string]home
}

// A home is a root that has fences.
type home struct {
	store    guard.Store
	prefix   string
	unproven error // for exclusive scopes
}

// reader returns a Guard for one scope, since a Guard remembers every fence that it has read.
func (h home) reader() *guard.Guard { return guard.New(h.store, &guard.Options{Root: h.prefix}) }

func (in *inspection) begin(ctx context.Context) (err error) {
	if in.Scope != "" {
		err = guard.CheckScope(in.Scope)
	}
	if err != nil || in.URL == "" {
		return err
	}
	if in.root, _, err = in.open(ctx, in.URL, ""); err == nil {
		in.unproven = in.root.CheckStore(ctx, false)
	}
	return err
}

func (in *inspection) one(ctx context.Context) (ScopeStatus, error) {
	st, missing := in.inspect(ctx, in.Scope)
	if missing && st.Fence.Issuer == (guard.IssuerID{}) && len(st.Problems) == 0 {
		var lacks []string
		if in.Issuer != nil {
			lacks = append(lacks, "no counter in "+in.IssuerName)
		}
		if in.root != nil {
			lacks = append(lacks, "no fence under "+in.root.Home())
		}
		return ScopeStatus{}, fmt.Errorf("scope %s: %w: it has %s", in.Scope, guard.ErrNotFound, strings.Join(lacks, " and "))
	}
	return st, nil
}

func (in *inspection) rootURL() string {
	if in.root == nil {
		return ""
	}
	return in.root.Home()
}

func (in *inspection) all(ctx context.Context, yield func(ScopeStatus, error) bool) {
	// Nothing is remembered between the two listings. A scope that the first has yielded is known
	// by its fence.
	listed, last := false, ""
	if in.root != nil {
		listed = true
		for st, err := range inOrder(ctx, in.root.Scopes(ctx, "scopes"), func(scope string) ScopeStatus {
			st, _ := in.inspect(ctx, scope)
			return st
		}) {
			if listed = err == nil; listed {
				last = guard.ScopeFenceKey("", st.Scope)
			}
			if !yield(st, err) {
				return
			}
		}
	}
	for st, err := range inOrder(ctx, in.counters(ctx), func(scope string) (st ScopeStatus) {
		if (listed || guard.ScopeFenceKey("", scope) <= last) && in.hasFence(ctx, scope) {
			return st
		}
		if st, _ = in.inspect(ctx, scope); scope == guard.ProfileScope && len(st.Problems) == 0 {
			return ScopeStatus{}
		}
		return st
	}) {
		if (err != nil || st.Scope != "") && !yield(st, err) {
			return
		}
	}
}

// inOrder applies do to 16 scopes at a time, and yields the results in the scopes' order.
func inOrder(ctx context.Context, scopes iter.Seq2[string, error], do func(string) ScopeStatus) iter.Seq2[ScopeStatus, error] {
	return func(yield func(ScopeStatus, error) bool) {
		var batch [16]ScopeStatus
		var running sync.WaitGroup
		n := 0
		flush := func() bool {
			running.Wait()
			for _, st := range batch[:n] {
				if err := ctx.Err(); err != nil {
					yield(ScopeStatus{}, err)
					return false
				}
				if !yield(st, nil) {
					return false
				}
			}
			n = 0
			return true
		}
		for scope, err := range scopes {
			if err != nil {
				if flush() {
					yield(ScopeStatus{}, fmt.Errorf("%w: %w", ErrUnlisted, err))
				}
				return
			}
			st := &batch[n]
			running.Go(func() { *st = do(scope) })
			if n++; n == len(batch) && !flush() {
				return
			}
		}
		flush()
	}
}

// hasFence reports whether the root has an object in the place of the scope's fence.
func (in *inspection) hasFence(ctx context.Context, scope string) bool {
	h, err := in.at(ctx, in.rootURL())
	if err == nil {
		_, err = h.reader().Stat(ctx, guard.ScopeFenceKey(h.prefix, scope))
	}
	return !errors.Is(err, guard.ErrNotFound)
}

// at opens the root at url, once.
func (in *inspection) at(ctx context.Context, url string) (home, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if h, ok := in.homes[url]; ok {
		return h, nil
	}
	g, prefix, err := in.open(ctx, url, url)
	if err != nil {
		return home{}, err
	}
	h := home{store: g.Store(), prefix: prefix}
	// Under another root the Guard would read another profile than the scope's writers.
	if reported := url == in.rootURL() && in.unproven != nil; g.Home() == url && !reported {
		h.unproven = g.CheckStore(ctx, true)
	}
	in.homes[url] = h
	return h, nil
}

// inspect reads one scope. missing reports that it has no counter.
func (in *inspection) inspect(ctx context.Context, scope string) (st ScopeStatus, missing bool) {
	st.Scope = scope
	home, unreadable := in.home(ctx, scope)
	// The fence is read first: a counter that is read later can't be below it, unless it went back.
	used := in.readFence(ctx, &st, home)
	if st.Fence.Issuer.Numbered() || in.Issuer == nil {
		return st, true
	}
	if unreadable == nil {
		missing, unreadable = in.readCounter(ctx, &st, used)
	}
	if guard.IsLeft(st.Fence.Claim) { // it needs neither its counter nor the store
		st.Problems = nil
		return st, missing
	}
	st.note(unreadable)
	if missing && st.Fence.Issuer != (guard.IssuerID{}) {
		st.note(in.refuse(scope, "it has a fence, but no counter", guard.CureOtherIssuer, guard.CureReconcileGone))
	}
	return st, missing
}

func (st *ScopeStatus) note(err error) {
	if err != nil {
		st.Problems = append(st.Problems, err)
	}
}

// readFence returns the highest number that is known to be in use, nil if none is.
func (in *inspection) readFence(ctx context.Context, st *ScopeStatus, home string) *guard.Record {
	url := cmp.Or(home, in.rootURL())
	if url == "" {
		return nil
	}
	h, err := in.at(ctx, url)
	if err != nil {
		st.note(err)
		return nil
	}
	g := h.reader()
	if st.Scope == guard.ProfileScope { // it is never claimed
		info, _ := g.Stat(ctx, guard.RootKey(h.prefix, "profile.json"))
		return info.Record
	}
	if st.Fence, err = g.ScopeState(ctx, home, st.Scope); err != nil {
		st.note(err)
		return nil
	}
	if st.Fence.Exclusive != nil {
		st.note(h.unproven)
	}
	if st.Fence.Claim != nil {
		st.Owners, err = g.Owners(ctx, "", st.Scope)
		st.note(err)
	}
	return st.Fence.Claim
}

// readCounter reads the counter and the lease, and compares them with the fence.
func (in *inspection) readCounter(ctx context.Context, st *ScopeStatus, used *guard.Record) (missing bool, err error) {
	// With an id to restore, a missing counter is a plan instead of an error.
	plan, err := in.Issuer.Reconcile(ctx, st.Scope, issuer.ReconcileOptions{Issuer: guard.IssuerID{1}, DryRun: true})
	if err != nil || plan.Before == nil {
		return err == nil, err
	}
	c, fence := plan.Before, st.Fence
	switch st.Counter = c; {
	case c.Issuer == guard.IssuerID{}:
		return false, in.refuse(st.Scope, "the counter's issuer id is damaged", guard.CureReconcileID)
	case fence.Issuer != guard.IssuerID{} && fence.Issuer != c.Issuer:
		st.note(in.otherCounter(st.Scope, c.Issuer, fence.Issuer))
	case behind(c.Issuer, c.Number, used):
		st.note(issuer.Behind(in.IssuerName, c.Number, *used))
	case plan.Moved:
		st.note(in.refuse(st.Scope, "the counter was restored or copied from somewhere else, so it may have gone back", guard.CureReconcile))
	case fence.Exclusive != nil && c.Home == "":
		st.note(in.refuse(st.Scope, "its fence is exclusive, but its counter is not: the conversion was interrupted, or the counter is from before it", guard.CureReconcile))
	}
	st.Lease, err = in.Issuer.Lease(ctx, st.Scope)
	return false, err
}
