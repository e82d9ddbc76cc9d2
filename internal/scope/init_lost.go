package scope

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// No overlap check finds a scope that has lost its fence, although its owner may still hold a permit. That owner
// can't renew the permit, so a scope that may have gained one of its prefixes only needs the request-expiry wait.
// A refusal would let one lost fence block every init in the bucket.

// findLostScope sets m.lost if a scope without a fence may have owned one of the prefixes that the scope gains. It
// reads the scope's prefixes again, because another init may have run during the store test.
func (m *maker) findLostScope(ctx context.Context) error {
	gained, err := m.newPrefixes(ctx)
	if err != nil {
		return err
	}
	for _, url := range gained {
		g, err := m.at.Guard(ctx, bucketOf(url))
		if err != nil {
			return err
		}
		roots := []*engine.Guard{g}
		if g.Home() != scopename.Top(url) {
			roots = append(roots, engine.New(g.Store(), &engine.Options{Logger: m.at.Options.Logger}))
		}
		if m.lost, err = m.lostScope(ctx, roots, url); err != nil {
			return fmt.Errorf("look for other scopes under %s: %w", url, err)
		}
		if m.lost != "" {
			break
		}
	}
	return nil
}

// lostScope returns a scope that may have owned a part of url and has no fence under the roots, or "".
func (m *maker) lostScope(ctx context.Context, roots []*engine.Guard, url string) (string, error) {
	writers := make(map[string]*engine.Trace)
	for _, g := range roots {
		for t, err := range g.Traces(ctx, url) {
			switch {
			case errors.Is(err, engine.ErrDenied): // a role may be confined to its root
			case err != nil:
				return "", err
			case t.Scope == m.Name:
			case lostInUse(t, url) != nil:
				return t.Scope, nil
			case mayBeOwner(t, url):
				writers[t.Scope] = t
			}
		}
	}
	if len(writers) == 0 {
		return "", nil
	}
	// After a wipe of .s3fence/, only its objects show a scope.
	for f, err := range roots[0].Overlapping(ctx, url) {
		if err == nil { // creating the scope reports an error
			delete(writers, f.Scope)
		}
	}
	for _, t := range writers {
		if !m.isKnown(ctx, roots, t) {
			return t.Scope, nil
		}
	}
	return "", nil
}

// mayBeOwner reports whether t is a data object that a scope with a fence may have written there. url's own earlier
// generations don't count, because [Scope.FindLost] has shown that they were left.
func mayBeOwner(t *engine.Trace, url string) bool {
	return !engine.IsOwn(t.URL) && engine.ParentScope(t.Scope) == "" && !IsCopy(t) && scopename.Generation(t.Scope, url) == 0
}

// IsCopy reports whether t is an object outside the prefix that its scope is named after.
func IsCopy(t *engine.Trace) bool {
	if _, ofURL := Bucket(t.Scope); !ofURL || engine.IsOwn(t.URL) {
		return false
	}
	url, known := scopename.URL(t.Scope, t.URL)
	return !known || !strings.HasPrefix(t.URL+"/", url)
}

// isKnown reports whether the scope that wrote the object of t is known to have its fence, to have been left, or to
// be unconverted. A failed read shows none of that.
func (m *maker) isKnown(ctx context.Context, roots []*engine.Guard, t *engine.Trace) bool {
	if slices.ContainsFunc(roots, func(g *engine.Guard) bool {
		if state, _ := g.ScopeState(ctx, "", t.Scope); state.Issuer == t.Issuer {
			return true
		}
		left, _ := RecordedLeave(ctx, g, "", t.Scope)
		return left != nil
	}) {
		return true
	}
	_, ofURL := Bucket(t.Scope)
	if ofURL || t.Issuer.Numbered() || (m.configured.IssuerIsImplicit && !m.MayHaveIssuer(ctx)) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	iss, err := m.configured.Issuer(ctx)
	if err != nil {
		return false
	}
	if id, _, err := iss.Peek(ctx, t.Scope); err != nil || id != t.Issuer {
		return false
	}
	home, err := iss.Home(ctx, t.Scope)
	if err != nil || home == "" {
		return err == nil
	}
	store, err := m.at.Store(ctx, home)
	if err != nil {
		return false
	}
	_, err = engine.New(store, &engine.Options{Logger: m.at.Options.Logger}).ExclusiveScope(ctx, home, t.Scope)
	return err == nil
}
