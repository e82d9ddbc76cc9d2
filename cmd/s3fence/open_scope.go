package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

// find finds a scope. writes is the bucket that the command is about to take a token for, if any.
func (a *app) find(ctx context.Context, scope, writes string) (s *owner.Scope, err error) {
	defer func() {
		if err == nil {
			s.Outer = a.outerRuns(ctx, scope)
		}
	}()
	q := owner.Query{Name: scope, Writes: writes != ""}
	if a.choice.BringsNumber(scope) {
		q.Number = a.choice.Number
	}
	if i := slices.IndexFunc(a.resolved, func(s *owner.Scope) bool { return s.Name == scope }); i >= 0 {
		a.resolved[i].Number = q.Number
		return a.resolved[i], nil
	}
	buckets := bucketsOf(a.operands())
	slices.Reverse(buckets)
	q.Near = cmp.Or(writes, cmp.Or(buckets...))
	return owner.Find(ctx, a.configured, q)
}

// follow makes s the command's scope, so that Guards and the issuer are opened for it.
func (a *app) follow(s *owner.Scope, err error) error {
	if err == nil {
		a.scope = s
	}
	return err
}

// site returns the site of the command's scope, or the configured one if no scope has been found.
func (a *app) site() site.Site {
	if a.scope == nil {
		return a.configured
	}
	return a.scope.Site
}

// followScope finds the scope with this name, and makes it the command's.
func (a *app) followScope(ctx context.Context, scope string) error {
	return a.follow(a.find(ctx, scope, ""))
}

// findScope follows the scope of the command's token, or the one to get a token for. Call it before a
// Guard is opened. A token or a scope that is missing or invalid is left for [resolve.Choice.NeedToken] to report.
func (a *app) findScope(ctx context.Context, writes string) error {
	switch c := a.choice; {
	case !c.Joined.IsZero():
		return a.follow(owner.Of(a.configured, c.Joined), nil)
	case c.HasToken():
		if tok, err := c.Token(); err == nil {
			return a.follow(owner.Of(a.configured, tok), nil)
		}
	case engine.CheckScope(c.Scope) == nil:
		a.checkEarly(ctx)
		return a.follow(a.find(ctx, c.Scope, writes))
	}
	return nil
}

// needStoreOfToken is [settings.needLocalStore] if the command was given the token of an exclusive scope. In a
// new store, its fence would seem lost.
func (a *app) needStoreOfToken() error {
	if missing := a.needLocalStore(); missing != nil {
		if tok, err := a.choice.Token(); err == nil && tok.Home() != "" {
			return missing
		}
	}
	return nil
}
