package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

// scopes finds the scope that was chosen for the command, and takes its token.
type scopes struct {
	choice   resolve.Choice // the scope and the token that the command was given
	scope    *owner.Scope   // nil until the scope is found
	lookups  hint.Lookups
	resolved []*owner.Scope // the scopes that were given as URLs
	claimed  engine.Token   // the token for --number, once the number is used up

	*settings
	*streams
	*oneCall
	*stores
}

// newScopes returns scopes without a choice.
func newScopes(st *stores) *scopes {
	return &scopes{settings: st.settings, streams: st.streams, oneCall: st.oneCall, stores: st}
}

// find finds a scope. writes is the bucket that the command is about to take a token for, if any.
func (a *scopes) find(ctx context.Context, scope, writes string) (s *owner.Scope, err error) {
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
func (a *scopes) follow(s *owner.Scope, err error) error {
	if err == nil {
		a.scope = s
	}
	return err
}

// site returns the site of the command's scope, or the configured one if no scope has been found.
func (a *scopes) site() site.Site {
	if a.scope == nil {
		return a.configured
	}
	return a.scope.Site
}

// followScope finds the scope with this name, and makes it the command's.
func (a *scopes) followScope(ctx context.Context, scope string) error {
	return a.follow(a.find(ctx, scope, ""))
}

// findScope follows the scope of the command's token, or the one to get a token for. Call it before a
// Guard is opened. A token or a scope that is missing or invalid is left for [resolve.Choice.NeedToken] to report.
func (a *scopes) findScope(ctx context.Context, writes string) error {
	switch c := a.choice; {
	case !c.Joined.IsZero():
		return a.follow(owner.Of(a.configured, c.Joined), nil)
	case c.HasToken():
		if tok, err := c.Token(); err == nil {
			return a.follow(owner.Of(a.configured, tok), nil)
		}
	case engine.CheckScope(c.Scope) == nil:
		a.cmd.startEarly(ctx)
		return a.follow(a.find(ctx, c.Scope, writes))
	}
	return nil
}

// needStoreOfToken is [settings.needLocalStore] if the command was given the token of an exclusive scope. In a
// new store, its fence would seem lost.
func (a *scopes) needStoreOfToken() error {
	if missing := a.needLocalStore(); missing != nil {
		if tok, err := a.choice.Token(); err == nil && tok.Home() != "" {
			return missing
		}
	}
	return nil
}

// openGuard returns a Guard over bucket, with the root of the command's scope.
func (a *scopes) openGuard(ctx context.Context, bucket string) (*engine.Guard, error) {
	return a.site().Guard(ctx, bucket)
}

// outerRuns returns the owners of the runs and the blocks around a command that takes a token of
// scope. It sends no request.
func (a *scopes) outerRuns(ctx context.Context, scope string) (outer []*owner.Outer) {
	runs := a.choice.Runs()
	for _, block := range a.env.blocks.All() {
		// A program may compete with itself for one scope, as a test of a takeover does.
		if block.Token.Scope() != scope || a.isElsewhere(ctx, block.Place) {
			runs = runs.With(block)
		}
	}
	for _, run := range runs.All() {
		o := owner.ForeignRun(run.Token, a.given.root.variable, a.configured)
		if run.Place != nil {
			o.Site.Root = run.Place.Root
			o.Foreign = a.isElsewhere(ctx, run.Place)
			if o.Foreign {
				o.Site.Bucket = a.otherStore(run.Place.Store)
			}
		}
		outer = append(outer, o)
	}
	return outer
}

// selectScope makes url the command's scope, in place of what the variables have selected.
func (a *scopes) selectScope(ctx context.Context, url string) (err error) {
	a.resolved = nil
	a.choice, err = a.choice.Select(ctx, a.findURL, url)
	return err
}

// findURL finds the scope of a URL, and keeps it for [app.find].
func (a *scopes) findURL(ctx context.Context, q owner.Query) (*owner.Scope, error) {
	q.DryRun = *a.cmd.dryRun
	s, err := owner.Find(ctx, a.configured, q)
	if err != nil {
		return nil, err
	}
	a.resolved = append(a.resolved, s)
	a.urls = append(a.urls, s.URL)
	return s, nil
}

// take is [owner.Scope.Take], and keeps what the command's hints need to know.
func (a *scopes) take(ctx context.Context, s *owner.Scope, g *engine.Guard, opts owner.Options) (*owner.Owner, error) {
	a.followKeys(ctx, s.Landmark(g, s.Token)) // the wait for a lease can be long
	o, err := s.Take(ctx, g, opts)
	a.followKeys(ctx, s.Landmark(g, o.Token))
	if !opts.Claim.DryRun {
		a.noteToken(s, o)
	}
	return o, err
}

// noteToken keeps what hints need to know about the token of o, which may be nil.
func (a *scopes) noteToken(s *owner.Scope, o *owner.Owner) {
	switch {
	case o == nil:
	case s.Numbered():
		a.claimed = o.Token
	case o.Fresh && o.Counter != nil:
		a.lookups.Taken.Token = o.Token
		a.lookups.Taken.Counter = o.Counter
	}
}

// interrupted settles the outcome of a write that Ctrl-C interrupted. It briefly checks
// whether the object holds the write, so that the user knows.
func (a *scopes) interrupted(ctx context.Context, bucket, key string, res *engine.Result, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	lookupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	g, gerr := a.openGuard(lookupCtx, bucket)
	if gerr != nil {
		return err
	}
	res.Key = key
	return dirsync.Settle(ctx, g, res, err)
}

// meantAsPrefix reports whether the user may have meant url, a prefix of the scope, to have objects under it.
func (a *scopes) meantAsPrefix(scope, url string) bool {
	if prefix, known := a.choice.MeansPrefix(scope); known {
		return prefix
	}
	return a.env.run.Watches(url) // the URL was given to a surrounding run, if at all
}

// peekTimeout limits the time spent reading the counter of a record's scope.
const peekTimeout = 5 * time.Second

// findOwner returns the owner of a record that g has read in bucket, or nil. The list of owners is
// under g's root, unless the scope is exclusive and has its home elsewhere. Since a reader may have no
// issuer, the issuer is asked for the home only if the user has named one.
func (a *scopes) findOwner(ctx context.Context, g *engine.Guard, bucket string, r engine.Record) *engine.Owner {
	if o := g.OwnerOf(ctx, "", r); o != nil {
		return o
	}
	if a.given.root.value != "" || (a.given.issuer.value == "" && a.local == nil) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	s, err := a.find(ctx, r.Scope, "")
	if err != nil || !s.Exclusive() || s.Site.Home == g.Home() {
		return nil
	}
	if g, err = s.Guard(ctx, bucket); err != nil {
		return nil
	}
	return g.OwnerOf(ctx, "", r)
}
