package cli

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

// Scopes finds the scope that was chosen for the command, and takes its token.
type Scopes struct {
	Choice   resolve.Choice // the scope and the token that the command was given
	Current  *owner.Scope   // nil until the scope is found
	Result   *owner.Result  // nil unless the command is a run
	Journals bool           // the command keeps a journal, with which a later process can finish its run
	Lookups  hint.Lookups
	Further  []string       // the URLs of a run after its first
	resolved []*owner.Scope // the scopes that were given as URLs
	further  []*owner.Scope // of Further
	claimed  engine.Token   // the token for --number, once the number is used up

	settings *Settings
	out      *Output
	proc     *Process
	stores   *Stores
}

// NewScopes returns Scopes without a choice.
func NewScopes(st *Stores) *Scopes {
	return &Scopes{settings: st.settings, out: st.out, proc: st.proc, stores: st}
}

// Find finds a scope. writes is the bucket that the command is about to take a token for, if any.
func (sc *Scopes) Find(ctx context.Context, scope, writes string) (s *owner.Scope, err error) {
	defer func() {
		if err == nil {
			s.Outer = sc.OuterRuns(ctx, scope)
		}
	}()
	q := owner.Query{Name: scope, Writes: writes != ""}
	if sc.Choice.BringsNumber(scope) {
		q.Number = sc.Choice.Number
	}
	if i := slices.IndexFunc(sc.resolved, func(s *owner.Scope) bool { return s.Name == scope }); i >= 0 {
		sc.resolved[i].Number = q.Number
		return sc.resolved[i], nil
	}
	q.Near = sc.near(writes)
	return owner.Find(ctx, sc.stores.Site, q)
}

// Of finds the scope of a token that the command was given. writes is the bucket that the command is about to write, if any.
func (sc *Scopes) Of(ctx context.Context, tok engine.Token, writes string) (*owner.Scope, error) {
	return owner.Of(ctx, sc.stores.Site, tok, sc.near(writes))
}

// near returns writes, or else the bucket of the command's last URL, or "".
func (sc *Scopes) near(writes string) string {
	buckets := BucketsOf(sc.proc.Operands())
	slices.Reverse(buckets)
	return cmp.Or(writes, cmp.Or(buckets...))
}

// Follow makes s the command's scope, so that Guards and the issuer are opened for it.
func (sc *Scopes) Follow(s *owner.Scope, err error) error {
	if err == nil {
		sc.Current = s
	}
	return err
}

// Blame makes s the scope that the hints are about, if it is one of a run's further scopes.
func (sc *Scopes) Blame(s *owner.Scope) {
	if slices.Contains(sc.further, s) {
		sc.Current = s
		sc.Choice.Scope = s.Name
		sc.resolved = []*owner.Scope{s}
	}
}

// Site returns the site of the command's scope, or the configured one if no scope has been found.
func (sc *Scopes) Site() site.Site {
	if sc.Current == nil {
		return sc.stores.Site
	}
	return sc.Current.Site
}

// FollowName finds the scope with this name, and makes it the command's.
func (sc *Scopes) FollowName(ctx context.Context, scope string) error {
	return sc.Follow(sc.Find(ctx, scope, ""))
}

// FollowChoice follows the scope of the command's token, or the one to get a token for. Call it before a
// Guard is opened. A token or a scope that is missing or invalid is left for [resolve.Choice.NeedToken] to report.
func (sc *Scopes) FollowChoice(ctx context.Context, writes string) error {
	switch c := sc.Choice; {
	case !c.Joined.IsZero():
		return sc.Follow(sc.Of(ctx, c.Joined, writes))
	case c.HasToken():
		if tok, err := c.Token(); err == nil {
			return sc.Follow(sc.Of(ctx, tok, writes))
		}
	case engine.CheckScope(c.Scope) == nil:
		sc.proc.Cmd.StartEarly(ctx)
		return sc.Follow(sc.Find(ctx, c.Scope, writes))
	}
	return nil
}

// NeedStoreOfToken is [Settings.NeedLocalStore] if the command was given a token. In a new store, its scope
// would seem lost.
func (sc *Scopes) NeedStoreOfToken() error {
	if missing := sc.settings.NeedLocalStore(); missing != nil {
		if tok, err := sc.Choice.Token(); err == nil && !tok.IsZero() {
			return missing
		}
	}
	return nil
}

// Guard returns a Guard over bucket, with the root of the command's scope.
func (sc *Scopes) Guard(ctx context.Context, bucket string) (*engine.Guard, error) {
	return sc.Site().Guard(ctx, bucket)
}

// OuterRuns returns the owners of the runs and the blocks around a command that takes a token of
// scope. It sends no request.
func (sc *Scopes) OuterRuns(ctx context.Context, scope string) (outer []*owner.Outer) {
	runs := sc.Choice.Runs()
	for _, block := range sc.settings.Env.blocks.All() {
		// A program may compete with itself for one scope, as a test of a takeover does.
		if block.Token.Scope() != scope || sc.stores.isElsewhere(ctx, block.Place) {
			runs = runs.With(block)
		}
	}
	for _, run := range runs.All() {
		o := owner.ForeignRun(run.Token, sc.settings.Given.Root.variable, sc.stores.Site)
		if run.Place != nil {
			o.Site.Root = run.Place.Root
			o.Foreign = sc.stores.isElsewhere(ctx, run.Place)
			if o.Foreign {
				o.Site.Bucket = sc.stores.otherStore(run.Place.Store)
			}
		}
		outer = append(outer, o)
	}
	return outer
}

// Select makes url the command's scope, in place of what the variables have selected.
func (sc *Scopes) Select(ctx context.Context, url string) (err error) {
	sc.resolved = nil
	sc.Choice, err = sc.Choice.Select(ctx, sc.FindURL, url)
	return err
}

// FindURL finds the scope of a URL, and keeps it for [Scopes.Find].
func (sc *Scopes) FindURL(ctx context.Context, q owner.Query) (*owner.Scope, error) {
	q.DryRun = *sc.proc.Cmd.dryRun
	s, err := owner.Find(ctx, sc.stores.Site, q)
	if err != nil {
		return nil, err
	}
	sc.resolved = append(sc.resolved, s)
	sc.out.URLs = append(sc.out.URLs, s.URL)
	return s, nil
}

// FindWithFurther is [Scopes.FindURL], and concurrently finds the scopes of the Further URLs. failed is as for [owner.FindEach].
func (sc *Scopes) FindWithFurther(ctx context.Context, q owner.Query) (_ *owner.Scope, failed string, err error) {
	if len(sc.Further) == 0 {
		s, err := sc.FindURL(ctx, q)
		return s, "", err
	}
	queries := []owner.Query{q}
	for _, url := range sc.Further {
		queries = append(queries, sc.Choice.Query(url))
	}
	found, failed, err := owner.FindEach(ctx, sc.stores.Site, queries)
	if err != nil {
		return nil, failed, err
	}
	for _, s := range found {
		sc.resolved = append(sc.resolved, s)
		sc.out.URLs = append(sc.out.URLs, s.URL)
	}
	sc.further = found[1:]
	return found[0], "", nil
}

// FurtherScopes returns the scopes of the Further URLs.
func (sc *Scopes) FurtherScopes(ctx context.Context) []*owner.Scope {
	for _, s := range sc.further {
		s.Outer = sc.OuterRuns(ctx, s.Name)
	}
	return sc.further
}

// Take is [owner.Scope.Take], and keeps what the command's hints need to know.
func (sc *Scopes) Take(ctx context.Context, s *owner.Scope, g *engine.Guard, opts owner.Options) (*owner.Owner, error) {
	sc.stores.FollowKeys(ctx, s.Landmark(g, s.Token)) // the wait for a lease can be long
	opts.Run = sc.proc.Cmd.Traits.Runs
	opts.AsWorker = sc.proc.Cmd.Traits.AsWorker
	opts.Resumable = sc.Journals
	o, err := s.Take(ctx, g, opts)
	sc.Result = o.Result
	sc.stores.FollowKeys(ctx, s.Landmark(g, o.Token))
	if !opts.Claim.DryRun {
		sc.NoteToken(s, o)
	}
	return o, err
}

// Release releases the command's permits. If the command is a run, it concurrently records that it has ended with err.
func (sc *Scopes) Release(ctx context.Context, err error) {
	sc.Result.Report(owner.ResultOf(err, ExitCode(err)))
	sc.out.WarnUnreleased(ctx, sc.Result.RecordDuring(ctx, func() error { return sc.stores.release(ctx) }))
}

// NoteToken keeps what hints need to know about the token of o, which may be nil.
func (sc *Scopes) NoteToken(s *owner.Scope, o *owner.Owner) {
	switch {
	case o == nil:
	case s.Numbered():
		sc.claimed = o.Token
	case o.Fresh && o.Counter != nil:
		sc.Lookups.Taken.Token = o.Token
		sc.Lookups.Taken.Counter = o.Counter
	}
}

// SettleInterrupted settles the outcome of a write that Ctrl-C interrupted. It briefly checks
// whether the object holds the write, so that the user knows.
func (sc *Scopes) SettleInterrupted(ctx context.Context, bucket, key string, res *engine.Result, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	lookupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	g, gerr := sc.Guard(lookupCtx, bucket)
	if gerr != nil {
		return err
	}
	res.Key = key
	return dirsync.Settle(ctx, g, res, err)
}

// MeantAsPrefix reports whether the user may have meant url, a prefix of the scope, to have objects under it.
func (sc *Scopes) MeantAsPrefix(scope, url string) bool {
	if slices.Contains(sc.Further, url) {
		return true
	}
	if prefix, known := sc.Choice.MeansPrefix(scope); known {
		return prefix
	}
	return sc.settings.Env.Run.Watches(url) // the URL was given to a surrounding run, if at all
}

// peekTimeout limits the time spent reading the counter of a record's scope.
const peekTimeout = 5 * time.Second

// FindOwner returns the owner of a record that g has read in bucket, or nil. The list of owners is
// under g's root, unless the scope has its home elsewhere. Since a reader may have no
// issuer, the issuer is asked for the home only if the user has named one.
func (sc *Scopes) FindOwner(ctx context.Context, g *engine.Guard, bucket string, r engine.Record) *engine.Owner {
	if o := g.OwnerOf(ctx, "", r); o != nil {
		return o
	}
	if sc.settings.Given.Root.Value != "" || (sc.settings.Given.Issuer.Value == "" && sc.stores.Local == nil) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	s, err := sc.Find(ctx, r.Scope, "")
	if err != nil || !s.Exclusive() || s.Site.Home == g.Home() {
		return nil
	}
	if g, err = s.Guard(ctx, bucket); err != nil {
		return nil
	}
	return g.OwnerOf(ctx, "", r)
}
