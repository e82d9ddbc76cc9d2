package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/sdkerr"
	"github.com/s3fence/s3fence/internal/site"
)

// invocation describes the command to package hint. file is the source of one write of many.
func (a *app) invocation(file string) hint.Command {
	bucket, _, _ := a.site.RootOf("") // a malformed root has its own error
	return hint.Command{
		Cobra: a.cmd.Command, Traits: a.cmd.traits, Args: a.args, File: file, Token: a.ownToken().forHint(), Scope: a.ownScope().forHint(),
		Root: a.given.root.forHint(), Claimed: a.issuing.claimed, InRun: a.sequenceFile() != "", RootBucket: bucket, URLs: a.urls, ScopeAt: a.scopeAt,
		TraitsOf: a.traitsOf, BucketNameCure: a.bucketNameCure, Shared: a.sharedScope(), SharedAt: a.sharedAt,
		ScopeName: a.ownScope().value, IssuerGiven: a.given.issuer.value != "", OnlyS3: a.env.onlyS3,
		WasLeft: a.wasLeft, CounterBack: a.counterBack, NamedFence: a.namedFence, KeysOfOtherStore: a.keysOfOtherStore,
	}
}

// sharedScope describes the command's scope, if that has been found and is shared.
func (a *app) sharedScope() hint.SharedScope {
	s := a.scope
	if s == nil || s.Exclusive() {
		return hint.SharedScope{}
	}
	return hint.SharedScope{Name: s.Name, Numbered: s.Numbered() || s.Token.Issuer().Numbered()}
}

// sharedAt is [scope.SharedAt].
func (a *app) sharedAt(folder string) string {
	ctx, cancel := context.WithTimeout(context.Background(), peekTimeout) // the command may be interrupted
	defer cancel()
	return scope.SharedAt(ctx, a.configured, folder)
}

// namedScope returns the name and the site of the command's scope, and a prefix that the command works in. The
// name is empty if there is no scope, or if it is named after a URL.
func (a *app) namedScope() (name string, at site.Site, folder string) {
	name = a.ownScope().value
	at = a.configured
	folder = a.invocation("").Folder()
	s := a.scope
	if s == nil && len(a.resolved) > 0 {
		s = a.resolved[0]
	}
	if s != nil {
		name = s.Name
		at = s.Site
		folder = cmp.Or(s.URL, folder)
	}
	if _, ofURL := scope.Bucket(name); ofURL || scope.IsURL(name) {
		name = ""
	}
	return name, at, folder
}

// hint prints what can be done about an error.
func (a *app) hint(err error) {
	defer a.hintEndedRun(err)
	var l hint.List
	l.AddError(a.invocation(""), err)
	a.printHints(&l, false)
}

// wasLeft reports whether the scope of the object at url is known to take no more writes.
func (a *app) wasLeft(name, url string) bool {
	bucket := bucketsOf([]string{url})[0]
	key := [2]string{bucket, name}
	if left, known := a.left.Load(key); known {
		return left.(bool)
	}
	ctx, cancel := context.WithTimeout(context.Background(), peekTimeout) // the command may be interrupted
	defer cancel()
	left := scope.WasLeft(ctx, a.configured, bucket, name)
	a.left.Store(key, left)
	return left
}

// scopeAt returns an exclusive scope that is known to own a prefix or a part of it, or nil.
func (a *app) scopeAt(folder string) *guard.ExclusiveScope {
	ctx, cancel := context.WithTimeout(context.Background(), peekTimeout) // the command may be interrupted
	defer cancel()
	return scope.OwnerOf(ctx, a.configured, folder)
}

// bucketNameCure is [scope.BucketNameCure].
func (a *app) bucketNameCure(url string) string {
	return scope.BucketNameCure(context.Background(), a.configured, url) // the command may be interrupted
}

// suggest prints a hint although nothing failed.
func (a *app) suggest(kind guard.CureKind) {
	var l hint.List
	l.Add(a.invocation(""), []guard.Cure{{Kind: kind}})
	a.printHints(&l, false)
}

func (a *app) printHints(l *hint.List, sent bool) {
	for _, line := range l.Lines(a.invocation(""), sent) {
		fmt.Fprintf(a.stderr, "s3fence: %s\n", console.Printable(console.OneLine(line)))
	}
}

func (con *streams) printHint(line string) {
	fmt.Fprintf(con.stderr, "s3fence: hint: %s\n", console.Printable(console.OneLine(line)))
}

// keysOfOtherStore reports whether DynamoDB does not know the credentials, which are those of a store
// outside AWS.
func (a *app) keysOfOtherStore(err error) bool {
	return sdkerr.Code(err) == "UnrecognizedClientException" && a.clients.Endpoint+a.env.s3Endpoint != ""
}

// namedFence returns the name of the command's named scope, and what its fence shows. Both are zero if there
// is no such scope.
func (a *app) namedFence() (name string, state guard.ScopeState) {
	name, at, folder := a.namedScope()
	if name != "" {
		state, _ = scope.StateOf(context.Background(), at, bucketsOf([]string{folder})[0], name) // the command may be interrupted
	}
	return name, state
}

// peekTimeout limits the time spent reading a counter or a fence for a hint.
const peekTimeout = 5 * time.Second

// counterBack reports whether held has a number that the counter can't have issued since this command
// took its token there: the counter was rolled back, so a new token would not help.
func (a *app) counterBack(held *guard.Record) bool {
	ctx, cancel := context.WithTimeout(context.Background(), peekTimeout) // the command may be interrupted
	defer cancel()
	back, err := a.taken.WentBack(ctx, held)
	if err != nil {
		a.log.DebugContext(ctx, "the counter could not be read", "error", err)
	}
	return back
}
