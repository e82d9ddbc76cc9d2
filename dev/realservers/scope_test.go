package realservers

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
)

// issuers has the issuer of each shared scope that a test has created, by the scope's name.
var issuers sync.Map

// guardOn returns a Guard that can write in all of those scopes, and needs no profile.
func guardOn(store engine.Store, opts *engine.Options) *engine.Guard {
	var o engine.Options
	if opts != nil {
		o = *opts
	}
	o.Issuer = func(_ context.Context, scope string) (engine.Issuer, error) {
		iss, found := issuers.Load(scope)
		if !found {
			return nil, fmt.Errorf("no test has created the scope %s", scope)
		}
		return iss.(engine.Issuer), nil
	}
	return vouched.Guard(store, &o)
}

// A sharedScope owns a whole bucket.
type sharedScope struct {
	name   string
	issuer engine.Issuer
}

func newSharedScope(name string, iss engine.Issuer) sharedScope {
	issuers.Store(name, iss)
	return sharedScope{name, iss}
}

func scopeName() string { return fmt.Sprint("shared/", names.Add(1)) }

// share creates a shared scope whose counter and key items are in memory, for tests that are not about the issuer.
func share(t *testing.T, store engine.Store) sharedScope {
	t.Helper()
	name := scopeName()
	return newSharedScope(name, sharedscope.New(t, store, engine.IssuerID{1}, name))
}

// shareIn creates a shared scope with a real issuer.
func shareIn(t *testing.T, store engine.Store, iss issuer.ExclusiveIssuer) sharedScope {
	t.Helper()
	name := scopeName()
	if _, err := issuer.InitShared(t.Context(), guardOn(store, nil), iss, name, issuer.SharedOptions{Owns: []string{store.URL("")}}); err != nil {
		t.Fatal(err)
	}
	return newSharedScope(name, iss)
}

func (s sharedScope) issue(ctx context.Context) (engine.Token, error) {
	return s.issuer.Issue(ctx, s.name)
}

// take takes n tokens.
func (s sharedScope) take(t *testing.T, n int) []engine.Token {
	t.Helper()
	toks := make([]engine.Token, n)
	for i := range toks {
		var err error
		if toks[i], err = s.issue(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return toks
}

// own creates an exclusive scope that owns the whole bucket, and returns its first n tokens.
func own(t *testing.T, store engine.Store, n int) []engine.Token {
	t.Helper()
	g, id := guardOn(store, nil), engine.IssuerID{1}
	if _, err := g.MakeExclusive(t.Context(), "owned", engine.ExclusiveOptions{Issuer: id, Owns: []string{store.URL("")}}); err != nil {
		t.Fatal(err)
	}
	toks := make([]engine.Token, n)
	for i := range toks {
		tok, err := engine.NewToken(id, "owned", int64(i+1))
		if err == nil {
			toks[i], err = tok.Exclusive(g.Home())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return toks
}

// scopeKinds create a scope of each kind that owns the whole bucket, and return its first n tokens.
var scopeKinds = map[string]func(t *testing.T, store engine.Store, n int) []engine.Token{
	"exclusive": own,
	"shared": func(t *testing.T, store engine.Store, n int) []engine.Token {
		t.Helper()
		return share(t, store).take(t, n)
	},
}
