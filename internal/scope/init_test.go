package scope_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
)

// The object that one scope after another writes, and the URLs whose scopes own it.
const (
	heirloom    = "up/day/a.csv"
	itsURL      = "s3://data/" + heirloom + "/"
	itsFolder   = "s3://data/up/day/"
	folderAbove = "s3://data/up/"
)

// A scopeKind is shared if it has no url, and is named after its url unless it is named.
type scopeKind struct {
	what            string
	url             string
	named, numbered bool
}

func scopeKinds() (kinds []scopeKind) {
	for _, k := range []scopeKind{
		{what: "shared", named: true},
		{what: "named", named: true, url: itsFolder},
		{what: "file", url: itsURL},
		{what: "folder", url: itsFolder},
		{what: "parent", url: folderAbove},
	} {
		kinds = append(kinds, k, scopeKind{"numbered " + k.what, k.url, k.named, true})
	}
	return kinds
}

// makeKind makes a scope as init does, and returns its name.
func (w *world) makeKind(k scopeKind, name string) string {
	w.Helper()
	setup := scope.Setup{Name: k.url, Numbered: k.numbered, MayHaveIssuer: func(context.Context) bool { return false }}
	switch {
	case k.url == "":
		setup.Name = name
		setup.Stores = []string{"s3://data/"}
	case k.named:
		setup.Name = name
		setup.Owns = []string{k.url}
	}
	made, err := w.initWith(w.site(nil), setup)
	w.is(err, nil)
	return made.Name
}

// writeHeirloom writes as the build run of a numbered scope, or with a counter's next token.
func (w *world) writeHeirloom(k scopeKind, name string, run int64) (tok guard.Token, err error) {
	ctx := w.Context()
	g := w.process(nil)
	defer g.Release(ctx)
	switch {
	case k.numbered:
		tok, _, err = g.ClaimNumber(ctx, name, guard.Number{Run: run}, nil)
	case k.named:
		tok, err = g.Issue(ctx, w.local, name)
	default:
		tok, err = g.Issue(ctx, scope.Counter(g.Store()), name)
	}
	if err == nil {
		_, err = g.Put(ctx, tok, heirloom, guard.Bytes([]byte(tok.String())), nil)
	}
	return tok, err
}

// Build 50 writes an object, and its scope is left. Then builds 3 and 51 come in a new scope.
func TestEveryKindOfScopeAfterEveryOther(t *testing.T) {
	for _, ended := range scopeKinds() {
		for _, next := range scopeKinds() {
			name := fmt.Sprintf("%s, then %s", ended.what, next.what)
			inWorld(t, name, func(w *world) { w.succession(ended, next) })
			if ended.numbered && next.numbered && !ended.named { // without its list, a named scope leaves no orphans
				inWorld(t, name+", without the list of owners", func(w *world) { w.succession(ended, next, ".s3fence/claims/") })
			}
		}
	}
}

func (w *world) succession(ended, next scopeKind, lost ...string) {
	ctx := w.Context()
	old, err := w.writeHeirloom(ended, w.makeKind(ended, "old"), 50)
	w.is(err, nil)
	_, err = w.process(nil).Leave(ctx, old.Home(), old.Scope(), old.Issuer())
	w.is(err, nil)
	w.lose(lost...)

	if !next.named { // a first use may refuse, and leave it to init
		_, err := scope.Use(ctx, w.process(nil), next.url, scope.UseOptions{Numbered: next.numbered, Number: guard.Number{Run: 3}, File: next.url == itsURL})
		if guard.ReasonOf(err) == "" {
			w.is(err, nil)
		}
	}
	name := w.makeKind(next, "new")

	var older, newer error
	switch {
	case next.url == "": // a shared scope takes the object of another only by adopt
		older = guard.ErrScopeMismatch
		newer = guard.ErrScopeMismatch
	case ended.named && next.named: // a new name is the way to count anew
	case ended.numbered && next.numbered:
		older = guard.ErrStale
	}
	_, err = w.writeHeirloom(next, name, 3)
	w.is(err, older)
	_, err = w.writeHeirloom(next, name, 51)
	w.is(err, newer)
	_, err = w.process(nil).Put(ctx, old, heirloom, guard.Bytes(nil), &guard.PutOptions{Sequence: 2})
	if guard.ReasonOf(err) == "" {
		w.Errorf("the ended scope's token is not refused: %v", err)
	}
}

func TestFenceOfAFileIsNotRebuiltBelowTheFile(t *testing.T) {
	inWorld(t, "a damaged fence", func(w *world) {
		file := scopeKind{url: itsURL, numbered: true}
		name := w.makeKind(file, "")
		_, err := w.writeHeirloom(file, name, 50)
		w.is(err, nil)
		w.lose(".s3fence/")
		w.damaged(name)
		_, err = w.initWith(w.site(nil), scope.Setup{Name: itsURL, Numbered: true, Number: guard.Number{Run: 3}})
		w.says(err, guard.ErrFenceLost, "the highest is 50")
	})
}

// Build 50 has written in a scope with a name, whose fence is not at the top of the bucket.
func TestRecordsWithoutAFenceKeepOlderBuildsOut(t *testing.T) {
	record := func(w *world, state guard.State) {
		tok, err := guard.Number{Run: 50}.Token("old", "")
		w.is(err, nil)
		r := guard.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: 1, WriteID: guard.WriteID{1}, State: state}
		w.store(heirloom, "", map[string]string{guard.RecordKey: r.String()})
	}
	for name, write := range map[string]func(*world){
		"an object":   func(w *world) { record(w, guard.Live) },
		"a tombstone": func(w *world) { record(w, guard.Deleted) },
		"an object and the list of owners": func(w *world) {
			named := scopeKind{url: itsFolder, named: true, numbered: true}
			_, err := w.writeHeirloom(named, w.makeKind(named, "old"), 50)
			w.is(err, nil)
			w.lose(".s3fence/scopes/")
		},
	} {
		inWorld(t, name, func(w *world) {
			write(w)
			w.mustInit(itsFolder, true)
			w.is(w.owning(itsFolder, 3), guard.ErrStale)
			w.is(w.owning(itsFolder, 51), nil)
		})
	}
}
