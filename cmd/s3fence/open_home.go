package main

import (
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
	iss, err := a.reachIssuer(ctx)
	if err != nil {
		return "", err
	}
	home, err := iss.Home(ctx, scope)
	if err != nil && !errors.Is(err, guard.ErrIssuerRefuses) {
		return "", err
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

// readGiven is readToken, once: the file may be a pipe.
func (a *app) readGiven(text string) (guard.Token, error) {
	if a.issuing.given == nil {
		a.issuing.given = sync.OnceValues(func() (guard.Token, error) { return readToken(text) })
	}
	return a.issuing.given()
}
