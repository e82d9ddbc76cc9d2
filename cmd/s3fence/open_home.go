package main

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/s3fence/s3fence/guard"
)

// issuing is what a command has learned from its issuer.
type issuing struct {
	opened scopeMaker        // nil until it is needed
	homes  map[string]string // by scope, as its counter says
	home   string            // of the scope that the command works in
	given  func() (guard.Token, error)

	number   guard.Number // from --number, if the command is to claim it
	claimed  guard.Token  // its token, once it is used up
	numbered bool         // init makes a scope without an issuer
}

// home returns the home of the exclusive scope that findHome or followScope found, "" for none.
func (a *app) home() string { return a.issuing.home }

// scopeHome asks the counter of scope for its home, which is "" unless the scope is exclusive.
// A counter that can't be used counts as shared: taking a number reports what is wrong with it.
func (a *app) scopeHome(ctx context.Context, scope string) (string, error) {
	if home, ok := a.issuing.homes[scope]; ok {
		return home, nil
	}
	if err := guard.CheckScope(scope); err != nil {
		return "", err
	}
	if a.bringsNumber(scope) {
		return a.numberedHome(ctx, scope)
	}
	iss, err := a.reachIssuer(ctx)
	if err != nil {
		return "", a.unlessNumbered(ctx, scope, err)
	}
	home, err := iss.Home(ctx, scope)
	if err != nil && !errors.Is(err, guard.ErrIssuerRefuses) {
		return "", a.unlessNumbered(ctx, scope, err)
	}
	if a.issuing.homes == nil {
		a.issuing.homes = make(map[string]string)
	}
	a.issuing.homes[scope] = home
	return home, nil
}

// followScope makes the home of scope the command's.
func (a *app) followScope(ctx context.Context, scope string) (err error) {
	a.issuing.home, err = a.scopeHome(ctx, scope)
	return err
}

// findHome finds the home of the token that [app.token] will return. Call it before a Guard is
// opened. A token or a scope that is missing or invalid is left for token to report.
func (a *app) findHome(ctx context.Context) error {
	text, given := a.givenToken()
	scope, _ := a.setting("scope")
	switch {
	case !a.runToken.IsZero():
		a.issuing.home = a.runToken.Home()
	case given:
		if tok, err := a.readGiven(text); err == nil {
			a.issuing.home = tok.Home()
		}
	case guard.CheckScope(scope) == nil:
		return a.followScope(ctx, scope)
	}
	return nil
}

// rootGuard opens the bucket of the root or the home, or else of the first URL. With neither it returns nil.
func rootGuard(ctx context.Context, a *app, urls []string) (*guard.Guard, error) {
	bucket, _, err := a.root(cmp.Or(bucketsOf(urls)...))
	if err != nil || bucket == "" {
		return nil, err
	}
	return a.openGuard(ctx, bucket)
}

// readGiven is readToken, once: the file may be a pipe.
func (a *app) readGiven(text string) (guard.Token, error) {
	if a.issuing.given == nil {
		a.issuing.given = sync.OnceValues(func() (guard.Token, error) { return readToken(text) })
	}
	return a.issuing.given()
}
