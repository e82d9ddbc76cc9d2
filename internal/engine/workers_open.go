package engine

// This file finds the fence and the counter of a scope, given an issuer and the scope's name or URL, and opens the
// scope if it is shared.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// OpenShared opens the shared scope with this name or URL, whose counter is at iss. Only the first call normally sends
// requests. It refuses any other kind of scope, and one that is unfinished or was left. The embedded store creates an
// unknown scope.
func (g *Guard) OpenShared(ctx context.Context, iss Issuer, scope string) (*SharedScope, error) {
	if s := g.stillOpen(iss, scope); s != nil {
		return s, nil
	}
	found, err := g.findScope(ctx, iss, scope)
	if err != nil {
		return nil, err
	}
	switch {
	case found.fence == nil && tableOf(iss) == nil: // nothing shows which kind of scope it is
		return nil, errOwnIssuer(found.name)
	case !found.isShared():
		return nil, RefuseWorkers(cmp.Or(found.url, "scope "+found.name))
	}
	return g.openFound(found, scope)
}

// JoinWorkers is [Guard.OpenShared] for a caller that has just read the scope's fence f, and has found its counter. It sends no request.
func (g *Guard) JoinWorkers(counter Issuer, f *ExclusiveScope) (*SharedScope, error) {
	return g.openFound(foundScope{name: f.Scope, counter: counter, given: counter, fence: f}, f.Scope)
}

// tableOf returns the table of an issuer, or nil if the issuer is a program's own.
func tableOf(iss Issuer) WorkerTable { return private.Lookup[WorkerTable](iss) }

// openedShared returns the scope that was last opened under this name or URL, or nil.
func (g *Guard) openedShared(scope string) *SharedScope {
	s, _ := g.shared.Load(scope)
	opened, _ := s.(*SharedScope)
	return opened
}

// stillOpen is [Guard.openedShared] if that scope was opened with iss, and needn't be opened again.
func (g *Guard) stillOpen(iss Issuer, scope string) *SharedScope {
	if s := g.openedShared(scope); s != nil && reflect.ValueOf(iss).Comparable() && s.given == iss && !s.Outdated() {
		return s
	}
	return nil
}

// openFound opens a scope that the caller has asked for by the name or URL as.
func (g *Guard) openFound(found foundScope, as string) (*SharedScope, error) {
	f := found.fence
	switch {
	case IsLeft(f.Claim()):
		return nil, CheckLeft(f.Claim())
	case !f.Workers:
		return nil, RefuseWorkers(f.title())
	case f.Number == 0:
		return nil, f.Unfinished()
	case tableOf(found.counter) == nil:
		return nil, errOwnIssuer(f.Scope)
	}
	h, err := g.holderOf(f.Home(), f.Scope)
	if err != nil {
		return nil, err
	}

	s := &SharedScope{
		g: g, holder: h, id: f.Issuer, counter: found.counter, table: tableOf(found.counter),
		opened: f, given: found.given, verifying: newJointCall(),
	}
	if previous := g.openedShared(f.Scope); previous != nil {
		if r := previous.rollback.Load(); r != nil && r.floor == f.Number { // the scope was not repaired since
			s.rollback.Store(r)
			s.refused.Store(true) // so that the next call looks for a repair
		}
	}
	g.shared.Store(f.Scope, s)
	g.shared.Store(as, s)
	return s, nil
}

func errOwnIssuer(scope string) error {
	return fmt.Errorf("%w: the issuer can't keep the key items of shared scope %s: pass one of s3fence's issuers, or a struct that embeds its pointer",
		ErrUnsupported, scope)
}

// SharedScope returns the shared scope with this name, in which a write with one of its tokens takes place. It opens that
// scope with Options.Issuer if necessary.
func (g *Guard) SharedScope(ctx context.Context, scope string) (*SharedScope, error) {
	usable := func() bool {
		s := g.openedShared(scope)
		return s != nil && (g.options.Issuer == nil || !s.refused.Load())
	}
	if usable() {
		return g.openedShared(scope), nil
	}
	if g.options.Issuer == nil {
		return nil, invalid("this Guard has taken no token of shared scope %s, so it doesn't know the issuer that has the scope's key items: "+
			"set Options.Issuer", scope)
	}

	stored, _ := g.joining.LoadOrStore(scope, newJointCall())
	joining, _ := stored.(*jointCall)
	if err := joining.do(ctx, usable, func() error { return g.openForWrites(ctx, scope) }); err != nil {
		return nil, err
	}
	return g.openedShared(scope), nil
}

// openForWrites opens the shared scope with this name with Options.Issuer.
func (g *Guard) openForWrites(ctx context.Context, scope string) error {
	iss, err := g.options.Issuer(ctx, scope)
	if err != nil {
		return err
	}
	found, err := g.findScope(ctx, iss, scope)
	if err != nil {
		return err
	}
	if !found.isShared() {
		return cmp.Or(found.checkNotLeft(), error(sharedToken(scope, "", "scope "+scope)))
	}
	_, err = g.openFound(found, scope)
	return err
}

// A foundScope is the result of [Guard.findScope].
type foundScope struct {
	// url is set if the scope was given as one.
	name, url string
	// counter issues the scope's tokens, and given is the issuer that was asked for the scope.
	counter, given Issuer
	// fence is that of a shared scope. That of an exclusive scope may be nil or out of date.
	fence *ExclusiveScope
}

func (s foundScope) isShared() bool { return s.fence != nil && s.fence.Workers }

func (s foundScope) checkNotLeft() error {
	if s.fence == nil {
		return nil
	}
	return CheckLeft(s.fence.Claim())
}

// findScope finds the scope with this name or URL. It refuses an unconverted scope, and one that does not exist, unless
// the issuer creates that.
func (g *Guard) findScope(ctx context.Context, iss Issuer, scope string) (s foundScope, err error) {
	s = foundScope{name: scope, counter: iss, given: iss}
	table := tableOf(iss)
	if strings.Contains(scope, "://") {
		s.url = strings.TrimSuffix(scope, "/") + "/"
		if s.fence, err = g.findByURL(ctx, table, s.url); err == nil {
			s.name = s.fence.Scope
		}
	} else {
		s.fence, err = g.findByName(ctx, table, scope)
	}

	if _, ofURL := scopename.Bucket(s.name); err != nil || !ofURL || table == nil || s.fence.Issuer.Numbered() || s.checkNotLeft() != nil {
		return s, err
	}
	located, err := table.ForURLScope(ctx, g.rootGuard.store, s.name)
	if located != nil {
		s.counter = located
	}
	return s, err
}

// findByName returns the fence of the scope with this name. It may return nil for an exclusive scope under another root.
func (g *Guard) findByName(ctx context.Context, table WorkerTable, scope string) (*ExclusiveScope, error) {
	if err := CheckScope(scope); err != nil {
		return nil, err
	}
	var home string
	if bucket, ofURL := scopename.Bucket(scope); ofURL {
		home = "s3://" + bucket + "/"
	}
	h, err := g.holderOf(cmp.Or(home, g.Home()), scope)
	if err != nil {
		return nil, err
	}
	if f := h.last(); f != nil && !f.Workers { // a scope never changes its kind
		return f, nil
	}

	// Only the fence that the counter names gets a floor, so the counter need not be asked about such a fence.
	f, err := g.readExclusive(ctx, home, scope)
	if err != nil || home != "" || table == nil || (f != nil && (!f.Workers || f.Number > 0)) {
		return f, err
	}

	c, err := table.ReadCounter(ctx, scope)
	if err == nil && c.Home != "" && !c.Shared {
		return nil, nil
	}
	if err == nil && c.Home != "" {
		f, err = g.readExclusive(ctx, c.Home, scope)
	}
	creator, creates := table.(ScopeCreator)
	byFirstUse := f == nil || (f.isBeingCreated() && slices.Equal(f.Owns, []string{g.store.URL("")})) // init may have chosen less
	isNew := byFirstUse && (errors.Is(err, ErrNoCounter) || (err == nil && c.Shared))
	switch {
	case f != nil && (!creates || !isNew):
		return f, err
	case c.Home != "" && err != nil:
		return nil, err
	}

	switch claim, unread := g.readUnconverted(ctx, scope); {
	case IsLeft(claim):
		return nil, CheckLeft(claim)
	case claim != nil && (claim.Issuer.Numbered() || err == nil || creates):
		return nil, Unconverted(scope, claim.Issuer)
	case errors.Is(unread, ErrChangedFence):
		return nil, unread
	case creates && isNew:
		if err := creator.CreateAtFirstUse(ctx, g, scope, g.store.URL("")); err != nil {
			return nil, err
		}
		return g.readExclusive(ctx, g.Home(), scope)
	case err != nil:
		return nil, err
	}
	return nil, Unconverted(scope, c.Issuer)
}

// findByURL returns the fence of the scope that owns exactly the prefix at url.
func (g *Guard) findByURL(ctx context.Context, table WorkerTable, url string) (*ExclusiveScope, error) {
	if !strings.HasPrefix(url, g.store.URL("")) {
		return nil, invalid("the scope %q is not a prefix in the Guard's bucket, %s", redact.URL(url), g.store.URL(""))
	}
	f, err := g.ownerOfPrefix(ctx, url)
	creator, creates := table.(ScopeCreator)
	switch {
	case err != nil:
		return nil, err
	case creates && (f == nil || f.isBeingCreated()):
		if err := creator.CreateAtFirstUse(ctx, g, scopename.Of(url), url); err != nil {
			return nil, err
		}
		return g.readExclusive(ctx, scopename.Top(url), scopename.Of(url))
	case f == nil:
		return nil, &Refusal{Reason: ErrIssuerRefuses, URL: url, Detail: "it is not a scope yet; to create it, run: s3fence init --workers --scope " + url}
	}
	return f, nil
}

// ownerOfPrefix returns the fence that lists the prefix at url, or else that of a scope which did until it was left, or nil.
func (g *Guard) ownerOfPrefix(ctx context.Context, url string) (left *ExclusiveScope, err error) {
	if g.Home() == scopename.Top(url) { // the URL's first scope takes one request
		if f, err := g.readExclusive(ctx, "", scopename.Of(url)); err != nil || (f != nil && !IsLeft(f.Claim())) {
			return f, err
		}
	}
	for f, err := range g.Overlapping(ctx, url) {
		if err != nil {
			return nil, err
		}
		exact := slices.Contains(f.Owns, url)
		switch ended := IsLeft(f.Claim()); {
		case ended && exact:
			left = f
		case ended:
		case exact:
			return f, nil
		default:
			_, theirs := overlap([]string{url}, f.Owns)
			return nil, &Refusal{Reason: ErrScopeMismatch, URL: url, Detail: "it overlaps " + theirs + ", which has a scope: pass that URL, or choose another prefix"}
		}
	}
	return left, nil
}
