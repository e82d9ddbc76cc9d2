package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/connect"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/endpoint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/sdkerr"
	"github.com/s3fence/s3fence/internal/sentinel"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store/policy"
	"github.com/s3fence/s3fence/s3store/probe"
	"github.com/s3fence/s3fence/transfer"
)

// invocation describes the command to package hint. file is the source of one write of many.
func (a *app) invocation(file string) hint.Command {
	bucket, _, _ := a.site.RootOf("") // a malformed root has its own error
	return hint.Command{
		Cobra: a.cmd.Command, Traits: a.cmd.traits, Args: a.args, File: file, Token: a.ownToken().forHint(), Scope: a.ownScope().forHint(),
		Root: a.given.root.forHint(), Claimed: a.issuing.claimed, InRun: a.sequenceFile() != "", RootBucket: bucket, URLs: a.urls, ScopeAt: a.scopeAt,
		TraitsOf: a.traitsOf, BucketNameAdvice: a.bucketNameAdvice, Shared: a.sharedScope(), SharedAt: a.sharedAt,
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
	l.AddError(a.invocation(""), err, a.curesOf(err))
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

// bucketNameAdvice is [scope.BucketNameAdvice], with one lookup for each bucket.
func (a *app) bucketNameAdvice(url string) string {
	bucket := bucketsOf([]string{url})[0]
	if advice, known := a.renamed.Load(bucket); known {
		return advice.(string)
	}
	advice := scope.BucketNameAdvice(context.Background(), a.configured, url) // the command may be interrupted
	a.renamed.Store(bucket, advice)
	return advice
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

// A curable error has a fix that only the command that encountered it knows.
type curable struct {
	error
	cure guard.Cure
}

func (c curable) Unwrap() error { return c.error }

// curesOf returns the fixes for an error.
func (a *app) curesOf(err error) []guard.Cure {
	var r *guard.Refusal
	var i *issuer.Error
	var l *issuer.LeaseError
	var c curable
	var s endpoint.SpentError
	switch {
	case errors.As(err, &s):
		return []guard.Cure{{Kind: hint.StartAnew, URL: s.Tokens}}
	case errors.As(err, &r):
		if (r.Reason == guard.ErrStale || r.Reason == guard.ErrReplayed) && a.counterBack(r.Held) {
			return []guard.Cure{{Kind: hint.CounterBack, Scope: r.Held.Scope}}
		}
		if errors.Is(r, sentinel.ErrOtherEndpoint) && len(r.Cures) > 0 { // a second name for one store
			return []guard.Cure{{Kind: hint.ProveHere, URL: r.Cures[0].URL, Root: r.Cures[0].Root}}
		}
		return slices.DeleteFunc(a.unlessNew(slices.Clone(r.Cures)), func(c guard.Cure) bool { return c.Kind == guard.CureOwnScope && a.wasLeft(c.Scope, r.URL) })
	case errors.As(err, &c) && errors.Is(err, sentinel.ErrNotDynamoDB):
		return []guard.Cure{c.cure, {Kind: guard.CureEndpoint}}
	case errors.As(err, &c):
		return []guard.Cure{c.cure}
	case errors.As(err, &i):
		if !errors.Is(i, sentinel.ErrNotDynamoDB) {
			return a.unlessNew(a.issuerCures(i.Cures))
		}
		if a.given.issuer.value != "" {
			return []guard.Cure{{Kind: guard.CureEndpoint}}
		}
		return a.issuerCures(i.Cures)
	case errors.As(err, &l):
		return l.Cures
	case errors.Is(err, transfer.ErrOutdated):
		return []guard.Cure{{Kind: hint.Compare}}
	case isEmptySource(err):
		return []guard.Cure{{Kind: hint.AllowEmptySource}}
	case errors.As(err, new(*transfer.DeletionsError)):
		return []guard.Cure{{Kind: hint.ShowDeletions}, {Kind: hint.MoreDeletions}}
	case errors.Is(err, localio.ErrEmpty), errors.Is(err, localio.ErrAbsent):
		return []guard.Cure{{Kind: hint.AllowEmpty}}
	case errors.Is(err, probe.ErrRetention):
		return []guard.Cure{{Kind: hint.LeaveProbe}}
	case errors.Is(err, transfer.ErrBadLink):
		return []guard.Cure{{Kind: hint.SkipLinks}}
	case errors.Is(err, guard.ErrDenied) && a.env.onlyS3:
		return []guard.Cure{{Kind: hint.RealCredentials}}
	case a.keysOfOtherStore(err), connect.NoDynamoDB(err) && a.cmd.traits.Scope == traits.Makes:
		return a.issuerCures([]guard.Cure{{Kind: guard.CureEndpoint}, {Kind: guard.CureCountInStore}})
	case connect.NoDynamoDB(err): // the scope may be in use, so a new counter won't help
		return []guard.Cure{{Kind: hint.NameIssuer}}
	case errors.Is(err, connect.ErrRegion):
		return []guard.Cure{{Kind: hint.Region}}
	case errors.Is(err, policy.ErrNoScope) && errors.Is(err, policy.ErrNoAdmin):
		return []guard.Cure{{Kind: hint.WriterScope}, {Kind: hint.Admin}}
	case errors.Is(err, policy.ErrNoScope):
		return []guard.Cure{{Kind: hint.WriterScope}}
	case errors.Is(err, policy.ErrNoAdmin):
		return []guard.Cure{{Kind: hint.Admin}}
	case errors.Is(err, usage.Err):
		return []guard.Cure{{Kind: hint.Help}}
	}
	return nil
}

// keysOfOtherStore reports whether DynamoDB does not know the credentials, which are those of a store
// outside AWS.
func (a *app) keysOfOtherStore(err error) bool {
	return sdkerr.Code(err) == "UnrecognizedClientException" && a.clients.Endpoint+a.env.s3Endpoint != ""
}

// issuerCures adds what only the command knows to the fixes for an issuer's error.
func (a *app) issuerCures(cures []guard.Cure) (all []guard.Cure) {
	name := a.ownScope().value
	for _, c := range cures {
		if c.Kind == guard.CureCountInStore && a.cmd.traits.Scope == traits.Makes {
			c.Kind = hint.CountInBucket
		}
		all = append(all, c)
		if c.Kind == guard.CureMakeTable && name != "" { // init creates both
			all = append(all, guard.Cure{Kind: guard.CureMakeScope, Scope: name})
		}
	}
	return all
}

// unlessNew returns cures. If they offer to create the command's scope although it has a fence, it returns the
// fixes for an existing scope instead.
func (a *app) unlessNew(cures []guard.Cure) []guard.Cure {
	name, at, folder := a.namedScope()
	creates := func(c guard.Cure) bool { return c.Kind == guard.CureMakeScope || c.Kind == guard.CureMakeTable }
	if name == "" || !slices.ContainsFunc(cures, creates) {
		return cures
	}
	state, _ := scope.StateOf(context.Background(), at, bucketsOf([]string{folder})[0], name) // the command may be interrupted
	if state.Issuer == (guard.IssuerID{}) {
		return cures
	}
	return scope.NotNew(cures, name, state)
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
