package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// issuing is what a command knows about its token.
type issuing struct {
	given   func() (engine.Token, error)
	number  engine.Number // from --number, if the command is to claim it
	claimed engine.Token  // the token for number, once the number is used up
	// fromZero is set by init --number 0. No owner can have that number.
	fromZero bool
}

// readNumber reads --number. A command that has a token, as inside a run, claims nothing: the
// number must then be that token's.
func (a *app) readNumber() error {
	a.issuing.fromZero = a.given.number.value == "0" && a.cmd.traits.Scope == traits.Makes
	if !a.given.number.fromFlag || a.issuing.fromZero {
		return nil
	}
	n, err := engine.ParseNumber(a.given.number.value, time.Now())
	if err != nil {
		return err
	}
	text, given := a.givenToken()
	if !given {
		a.issuing.number = n
		return nil
	}
	tok, err := a.readGiven(text)
	if err == nil && (!tok.Issuer().Numbered() || tok.Label() != n.String()) {
		err = usage.Errorf("--number is %s, but this command has token %s of scope %s already: leave one of them out", n, tok.Label(), tok.Scope())
	}
	return err
}

// bringsNumber reports whether the command has a number for scope, so that no counter is asked.
func (a *app) bringsNumber(scope string) bool {
	return a.issuing.number != engine.Number{} && scope == a.ownScope().value
}

// find finds a scope. writes is the bucket that the command is about to take a token for, if any.
func (a *app) find(ctx context.Context, scope, writes string) (s *owner.Scope, err error) {
	defer func() {
		if err == nil {
			s.Outer = a.outerRuns(ctx, scope)
		}
	}()
	q := owner.Query{Name: scope, Writes: writes != ""}
	if a.bringsNumber(scope) {
		q.Number = a.issuing.number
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
		a.site = s.Site
	}
	return err
}

// followScope finds the scope with this name, and makes it the command's.
func (a *app) followScope(ctx context.Context, scope string) error {
	return a.follow(a.find(ctx, scope, ""))
}

// findScope follows the scope of the command's token, or the one to get a token for. Call it before a
// Guard is opened. A token or a scope that is missing or invalid is left for [app.take] to report.
func (a *app) findScope(ctx context.Context, writes string) error {
	text, given := a.givenToken()
	scope := a.ownScope().value
	switch {
	case !a.joined.token.IsZero():
		return a.follow(owner.Of(a.configured, a.joined.token), nil)
	case given:
		if tok, err := a.readGiven(text); err == nil {
			return a.follow(owner.Of(a.configured, tok), nil)
		}
	case engine.CheckScope(scope) == nil:
		a.checkEarly(ctx)
		return a.follow(a.find(ctx, scope, writes))
	}
	return nil
}

// needStoreOfToken is [settings.needLocalStore] if the command was given the token of an exclusive scope. In a
// new store, its fence would seem lost.
func (a *app) needStoreOfToken() error {
	missing := a.needLocalStore()
	if text, given := a.givenToken(); given && missing != nil {
		if tok, err := a.readGiven(text); err == nil && tok.Home() != "" {
			return missing
		}
	}
	return nil
}

// readGiven calls readToken only once, because the file may be a pipe.
func (a *app) readGiven(text string) (engine.Token, error) { return a.tokenReader(text)() }

// awaitGiven is [app.readGiven] for --token. It stops waiting for a pipe when ctx ends.
func (a *app) awaitGiven(ctx context.Context) (engine.Token, error) {
	return localio.Await(ctx, a.tokenReader(a.given.token.value))
}

func (a *app) tokenReader(text string) func() (engine.Token, error) {
	if a.issuing.given == nil {
		a.issuing.given = sync.OnceValues(func() (engine.Token, error) { return readToken(text) })
	}
	return a.issuing.given
}

// readToken parses the text of a token, or of the file after an @.
func readToken(text string) (engine.Token, error) {
	name, isFile := strings.CutPrefix(text, "@")
	if isFile {
		f, err := openFile(name, "read the token")
		if err != nil {
			return engine.Token{}, err
		}
		defer f.Close()
		const more = 1 << 20 // more than any .env file; do not read all of a wrong file
		b, err := io.ReadAll(io.LimitReader(usage.Text(f), more))
		if err != nil {
			return engine.Token{}, fmt.Errorf("read the token: %w", err)
		}
		if text = usage.Assigned(string(b), "S3FENCE_TOKEN"); text == "" {
			return engine.Token{}, fmt.Errorf("%w: the file %s is empty", engine.ErrMissingToken, name)
		}
		if strings.Contains(text, "=") { // no token has one
			return engine.Token{}, fmt.Errorf("%w: the file %s must have exactly one line S3FENCE_TOKEN=TOKEN", engine.ErrMalformedToken, name)
		}
	}
	tok, err := engine.ParseToken(usage.Assigned(text, "S3FENCE_TOKEN"))
	if _, missing := os.Stat(text); err != nil && missing == nil && !isFile {
		err = engine.WithCures(err, engine.Cure{Kind: hint.TokenFile, URL: text})
	}
	return tok, err
}
