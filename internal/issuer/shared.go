package issuer

// This file creates a shared scope, or converts an unconverted one. The steps are the same, and repeating them finishes an
// interrupted call:
//
//  1. Everything is checked.
//  2. The counter is created, or gets the layout of a shared scope, from which older releases take no token.
//  3. The fence is written, and admits nobody.
//  4. The counter records the fence's root. From then on, a missing fence is a lost one, and calls with other roots have lost.
//  5. The fence gets its floor.
//  6. Tombstones are removed: see legacy_shared.go.

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// SharedOptions describe the scope that [InitShared] creates.
type SharedOptions struct {
	// Owns, AfterLostFence and Guard are as in [ExclusiveOptions].
	Owns           []string
	AfterLostFence bool
	Guard          func(ctx context.Context, url string) (*engine.Guard, error)

	// Confirm is called before anything is changed, if the scope is to be converted, or if the plan has Others. It returns
	// nil if all old writers under the prefixes have ended for good: their creates have no time limit, so nothing can fence
	// them out. Default: such a scope is refused as [guard.ErrInvalid].
	Confirm func(ctx context.Context, plan SharedScope) error

	// DryRun only returns the plan, and does not call Confirm.
	DryRun bool

	// FirstUse says that an issuer creates the scope because a program uses it. Its counter may then have issued tokens
	// already, with which nothing can have been written.
	FirstUse bool
}

// A SharedScope says what [InitShared] did, or would do. Its Fence is nil only after an error.
type SharedScope struct {
	Initialized
	// Unfenced, unless empty, is the URL of a sampled object that was written without s3fence.
	Unfenced string
	// Others has a sampled object of each counter that has no fence. Such objects count as unfenced.
	Others []engine.Trace
}

// InitShared makes scope a shared one, with its fence under g's root and its counter in iss. If the scope is a URL's and iss is a
// table, the bucket gets a pointer to that table. Repeating the call adds prefixes, finishes an interrupted call, and otherwise
// changes nothing.
//
// It converts an unconverted scope that has issued tokens, which keeps its counter's id and number, and the tokens of its events.
// No write is possible until the Quiet of its fence. If there are tombstones under the prefixes, InitShared waits until
// then, and removes them.
//
// Errors are those of [InitExclusive].
func InitShared(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string, o SharedOptions) (SharedScope, error) {
	if len(o.Owns) == 0 {
		return SharedScope{}, fmt.Errorf("%w: shared scope %s needs the URL of at least one prefix", guard.ErrInvalid, scope)
	}
	shape := ExclusiveOptions{Owns: o.Owns, Guard: o.Guard}
	places, err := shape.places(ctx, g)
	if err != nil {
		return SharedScope{}, err
	}
	if private.Lookup[engine.WorkerTable](iss) == nil {
		return SharedScope{}, fmt.Errorf("%w: the issuer can't keep the key items of a shared scope", guard.ErrUnsupported)
	}

	for {
		s := sharedInit{SharedOptions: o, shape: shape, g: shape.guardWithBuckets(g), iss: iss, scope: scope, places: places}
		if err := s.run(ctx); !errors.Is(err, errCounterChanged) {
			return s.result, err
		}
	}
}

// errCounterChanged means that the counter was created or first used after it was read, so the plan is out of date.
var errCounterChanged = errors.New("the counter has changed")

// A sharedInit is one attempt of [InitShared].
type sharedInit struct {
	SharedOptions
	shape  ExclusiveOptions
	g      *engine.Guard
	iss    ExclusiveIssuer
	scope  string
	places []place

	// counter is zero if there is none. pointed is set for a URL scope in a table, whose counter records neither a kind nor a home.
	counter Counter
	pointed bool
	// existing is the scope's fence before the call, or nil.
	existing *engine.ExclusiveScope
	// carried is as in [engine.WorkersOptions].
	carried int64
	// oldFences are the places whose buckets may have an old fence at their top level, besides the one under the root.
	oldFences []place

	result SharedScope
}

func (s *sharedInit) run(ctx context.Context) error {
	if err := s.read(ctx); err != nil {
		return err
	}
	err := s.plan(ctx)
	// A refusal, or objects of an unknown counter, may be due to another process that has created the scope meanwhile.
	suspect := engine.ReasonOf(err) != "" || len(s.result.Others) > 0
	if suspect && s.counter == (Counter{}) && s.readCounter(ctx) == nil && s.counter != (Counter{}) {
		return errCounterChanged
	}
	if err != nil {
		return err
	}
	if s.DryRun {
		return s.countTombstones(ctx)
	}
	if err := s.confirm(ctx); err != nil {
		return err
	}

	before := s.counter
	if err := s.prepareCounter(ctx); err != nil {
		return s.restoreCounter(ctx, before, err)
	}
	fence, err := s.g.MakeWorkers(ctx, s.scope, s.fenceOptions(false))
	if err != nil {
		return s.restoreCounter(ctx, before, s.afterFailure(ctx, err))
	}
	s.result.Fence = fence
	return unswept(s.result.Fence, s.removeTombstones(ctx))
}

// afterFailure is [yieldRoot] for a call that may have lost the choice of the root.
func (s *sharedInit) afterFailure(ctx context.Context, cause error) error {
	if s.pointed || s.counter.Home != "" {
		return cause
	}
	return yieldRoot(ctx, s.g, s.iss, s.counted(), s.Owns, cause)
}

func (s *sharedInit) fenceOptions(dryRun bool) engine.WorkersOptions {
	return engine.WorkersOptions{
		Issuer: cmp.Or(s.counter.Issuer, guard.IssuerID{1}), Owns: s.Owns, AfterLostFence: s.AfterLostFence, DryRun: dryRun,
		Carried: s.carried, BeforeFloor: s.placeCounter,
	}
}

// read reads the counter and the fence, and refuses a scope of another kind or root, and one that has lost either.
func (s *sharedInit) read(ctx context.Context) error {
	if err := s.readCounter(ctx); err != nil {
		return err
	}
	c := s.counter
	switch {
	case c.Home != "" && !c.Shared:
		return engine.RefuseWorkers(s.Owns[0])
	case c.Home != "" && c.Home != s.g.Home():
		return otherRoot(s.g, s.scope, c.Home)
	}

	home := c.Home
	if s.pointed && c.Number > 0 { // a new fence would admit tokens that a lost one has refused
		home = s.g.Home()
	}
	state, err := s.g.ScopeState(ctx, home, s.scope)
	s.existing = state.Exclusive
	switch {
	case errors.Is(err, engine.ErrSignpost) && c.Number > 0: // the plan finds out whether another conversion has finished
	case err != nil:
		return err
	case engine.IsLeft(state.Claim):
		return engine.CheckLeft(state.Claim)
	case s.existing != nil && !s.existing.Workers:
		return engine.RefuseWorkers(s.Owns[0])
	case state.Issuer.Numbered():
		return engine.Unconverted(s.scope, state.Issuer)
	case state.Issuer != (guard.IssuerID{}) && c == (Counter{}):
		return s.withoutCounter(ctx, state.URL)
	}
	if err := s.addUnfinished(ctx); err != nil {
		return err
	}
	if err := s.readOldClaims(ctx, state); err != nil {
		return err
	}
	if !s.pointed && !c.Shared && c.Number > 0 && s.carried == 0 { // it has issued tokens, and this call does not convert
		return engine.Unconverted(s.scope, c.Issuer)
	}
	return nil
}

// addUnfinished adds the prefixes of an interrupted call, which have not been through all the steps.
func (s *sharedInit) addUnfinished(ctx context.Context) (err error) {
	if s.existing == nil || s.existing.Number != 0 || s.FirstUse {
		return nil
	}
	omitted := slices.DeleteFunc(slices.Clone(s.existing.Owns), func(url string) bool { return slices.Contains(s.Owns, url) })
	s.Owns = slices.Concat(s.Owns, omitted)
	s.shape.Owns = s.Owns
	s.places, err = s.shape.places(ctx, s.g)
	return err
}

// readCounter reads the counter. If a pointer names it, s.iss becomes the issuer of that counter.
func (s *sharedInit) readCounter(ctx context.Context) (err error) {
	if _, ofURL := scopename.Bucket(s.scope); ofURL && !InBucket(s.iss) {
		s.pointed = true
		return s.followPointer(ctx)
	}
	s.counter, err = private.Lookup[engine.WorkerTable](s.iss).ReadCounter(ctx, s.scope)
	if errors.Is(err, engine.ErrNoCounter) {
		return nil
	}
	return err
}

// withoutCounter returns the error for a scope that had no counter, and then had a fence at url.
func (s *sharedInit) withoutCounter(ctx context.Context, url string) error {
	if err := s.readCounter(ctx); err != nil || s.counter != (Counter{}) { // another process has created both meanwhile
		return cmp.Or(err, errCounterChanged)
	}
	if s.pointed {
		return LostPointer(s.scope, s.Owns[0])
	}
	return &guard.Refusal{
		Reason: guard.ErrIssuerRefuses, URL: url, Detail: "scope " + s.scope + " has a fence, but no counter at " + cmp.Or(dynamo.Of(s.iss).String(), "this issuer"),
		Cures: []guard.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: s.scope, URL: s.Owns[0]}},
	}
}

// plan is a dry run, so that nothing is changed if the scope would be refused.
func (s *sharedInit) plan(ctx context.Context) (err error) {
	r := &s.result
	r.Converted = s.carried > 0 && (s.existing == nil || s.existing.Number == 0)
	r.Created = !r.Converted && (s.existing == nil || s.existing.Number == 0)

	checked := []*engine.Guard{s.places[0].g}
	for _, p := range s.places { // each Guard checks its own store, and finds the traces in its own bucket
		if !slices.Contains(checked, p.g) {
			checked = append(checked, p.g)
		}
	}
	for _, g := range checked {
		if r.Fence, err = s.shape.guardWithBuckets(g).MakeWorkers(ctx, s.scope, s.fenceOptions(true)); err != nil {
			return err
		}
	}

	for _, p := range s.places {
		if url := p.g.Store().URL(p.prefix); s.existing == nil || !slices.Contains(s.existing.Owns, url) {
			if err := s.sample(ctx, p.g, url); err != nil {
				return err
			}
		}
	}
	return nil
}

// sample reads some of the objects under a prefix that the scope gains.
func (s *sharedInit) sample(ctx context.Context, g *engine.Guard, url string) error {
	found, err := g.CheckReplaceable(ctx, s.scope, s.counter.Issuer, url)
	if err != nil {
		return err
	}
	if h := found.Highest; h != nil && h.Number > s.counter.Number && s.existing == nil {
		if _, last, err := s.iss.Peek(ctx, s.scope); err != nil || last < h.Number { // unless it was issued meanwhile
			return cmp.Or(err, error(Behind(h.URL, last, h.Record)))
		}
	}
	s.result.Unfenced = cmp.Or(s.result.Unfenced, found.Unfenced)
	for _, other := range found.Others {
		if !slices.ContainsFunc(s.result.Others, func(t engine.Trace) bool { return t.Scope == other.Scope }) {
			s.result.Others = append(s.result.Others, other)
		}
	}
	return nil
}

// confirm returns nil if no old writer is left under the prefixes.
func (s *sharedInit) confirm(ctx context.Context) error {
	converts := s.result.Converted && s.existing == nil
	switch {
	case !converts && len(s.result.Others) == 0:
		return nil
	case s.Confirm == nil && converts:
		return fmt.Errorf("%w: scope %s has issued tokens, so it must be converted with the command s3fence init --workers", guard.ErrInvalid, s.scope)
	case s.Confirm == nil:
		other := s.result.Others[0]
		return fmt.Errorf("%w: %s was written in scope %s, which has no fence; if its writers have ended, create scope %s with the command s3fence init --workers",
			guard.ErrInvalid, other.URL, other.Scope, scopename.Title(s.scope, s.Owns...))
	}

	ask := ExclusiveOptions{Confirm: func(ctx context.Context) error { return s.Confirm(ctx, s.result) }}
	if converts {
		return ask.checkWritersStopped(ctx, s.iss, s.scope)
	}
	return ask.Confirm(ctx)
}

// prepareCounter creates the counter, or gives it the layout of a shared scope.
func (s *sharedInit) prepareCounter(ctx context.Context) error {
	missing := s.counter == Counter{}
	switch {
	case s.pointed && missing:
		return s.createPointed(ctx)
	case s.pointed, s.counter.Shared:
		return nil
	}

	o := ReconcileOptions{Shared: true, Create: missing}
	if missing {
		o.Issuer, _ = engine.NewIssuerID(rand.Reader) // this reader never fails
	}
	r, err := s.iss.Reconcile(ctx, s.scope, o)
	if err != nil {
		return err
	}
	planned := cmp.Or(o.Issuer, s.counter.Issuer) == r.After.Issuer && (r.After.Number == 0 || s.carried > 0) && r.After.Home == ""
	if s.counter = r.After; !planned {
		return errCounterChanged
	}
	return nil
}

// placeCounter follows the write of the fence. It stops the old tokens in the scope's other buckets, records the fence's root,
// and withdraws the fences of the calls that have chosen another.
func (s *sharedInit) placeCounter(ctx context.Context) error {
	if err := s.putSignposts(ctx); err != nil || s.pointed {
		return err
	}
	if s.counter.Home == "" {
		if _, err := s.iss.Reconcile(ctx, s.scope, ReconcileOptions{Shared: true, Home: s.g.Home()}); err != nil {
			return err
		}
	}
	if _, ofURL := scopename.Bucket(s.scope); ofURL || s.FirstUse {
		return nil
	}
	return s.g.RetireRivals(ctx, s.counted(), s.g.Home(), s.Owns)
}
