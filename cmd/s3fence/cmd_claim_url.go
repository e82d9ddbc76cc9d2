package main

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// applyClaimURL makes the URL argument the scope to claim, unless the URL goes with the scope that is already selected.
// It refuses a URL that would be ignored.
func applyClaimURL(ctx context.Context, a *operator, show bool, url string) error {
	at, err := parseLocation(url)
	if err != nil {
		return err
	}
	if a.choice.Scope == "" && (show || !a.choice.HasToken()) {
		if at.key == "" { // a whole bucket needs --scope
			return nil
		}
		return a.selectScope(ctx, url)
	}
	name, owns, err := selectedScope(ctx, a, show, at.bucket)
	if err != nil {
		return err
	}
	prefix := at.folder().url
	byFlag := !a.choice.Replaceable()
	switch {
	case owns != nil:
		top := at.key == "" && owned.Within(append([]string{a.site().Home}, owns...), prefix)
		if top || prefix == a.site().Home || owned.Covers(owns, prefix) {
			return nil
		}
	case at.key == "":
		return nil
	case scope.OwnerOf(ctx, a.configured, prefix) != nil:
	case byFlag || scope.SharedAt(ctx, a.configured, prefix) == name: // a shared scope may write wherever no scope owns
		return nil
	default:
		return usage.Errorf("%s has no scope, and the environment selects the shared scope %s: pass the one that you mean with --scope", url, name)
	}
	if byFlag || at.key == "" {
		return usage.Errorf("%s is not in scope %s: pass either the URL of a prefix, or a scope or a token", url, name)
	}
	return a.selectScope(ctx, url)
}

// selectedScope returns the scope that the flags or the variables select. owns is nil if it is shared.
func selectedScope(ctx context.Context, a *operator, show bool, bucket string) (name string, owns []string, err error) {
	if err = claimHome(ctx, a, show, true); err == nil && !show {
		err = a.choice.NeedToken()
	}
	if err != nil {
		return "", nil, err
	}
	g, err := a.openGuard(ctx, bucket)
	if err != nil {
		return "", nil, err
	}
	if a.scope != nil {
		owns, err = a.scope.Owns(ctx, g)
		return a.scope.Name, owns, err
	}
	name = a.choice.Scope
	f, err := g.ExclusiveScope(ctx, a.site().Home, name)
	if f != nil {
		owns = f.Owns
	}
	return name, owns, err
}
