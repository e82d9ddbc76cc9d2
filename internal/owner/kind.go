package owner

// This file finds out whether a scope is exclusive or shared, and refuses an owner unless it is exclusive.

import (
	"cmp"
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

// ForWorkers reports whether the scope is known to be shared. That of a URL no longer counts once it was left.
func (s *Scope) ForWorkers() bool { return s.workers != nil }

// Exclusive reports whether the scope has a home, and is not known to be shared.
func (s *Scope) Exclusive() bool { return s.Site.Home != "" && !s.ForWorkers() }

// noteKind records the kind of scope that its fence f, which may be nil, shows.
func (s *Scope) noteKind(f *engine.ExclusiveScope) {
	s.workers = nil
	if f != nil && f.Workers && (s.URL == "" || !engine.IsLeft(f.Claim())) {
		s.workers = f
	}
}

// CheckOwnable refuses a scope that can have no owner: one that is shared or unconverted, or a name that has no counter. It
// changes nothing. g is as for [Scope.Take].
func (s *Scope) CheckOwnable(ctx context.Context, g *engine.Guard) error {
	if err := s.findKind(ctx, g); err != nil {
		return err
	}
	switch {
	case s.ForWorkers():
		return cmp.Or(engine.CheckLeft(s.workers.Claim()), error(engine.RefuseOwner(s.workers.Owns[0])))
	case s.unused != nil:
		return s.unused
	}
	return nil
}

// findKind reads the fence, unless the scope's kind is known. Afterwards the scope has a home, unless it is
// unused, or is a numbered one that does not exist.
func (s *Scope) findKind(ctx context.Context, g *engine.Guard) (err error) {
	if s.Token.Home() != "" || s.URL != "" || s.ForWorkers() || s.unused != nil || (s.Numbered() && s.Site.Home == "") {
		return nil //nolint:nilerr // unused is a finding about the scope, which only some callers report
	}
	if g == nil {
		if g, err = s.RootGuard(ctx); err != nil {
			return err
		}
	}
	f := s.seen.fence // a scope never changes its kind
	if f == nil {
		f, err = s.Fence(ctx, g)
	}
	s.noteKind(f)
	if s.Site.Home == "" {
		err = s.findHomeless(ctx, g)
	}
	if err == nil && engine.OfWorkers(s.Token) && s.Exclusive() { // the token is from before a conversion, or from another store
		_, err = g.SharedScope(ctx, s.Name)
		return cmp.Or(err, error(engine.RefuseOwner("scope "+s.Name)))
	}
	return err
}

// findHomeless is [Scope.findKind] for a name whose counter is missing, or records no home. g may be nil.
func (s *Scope) findHomeless(ctx context.Context, g *engine.Guard) error {
	if g != nil {
		switch state, err := g.ScopeState(ctx, "", s.Name); {
		case err != nil:
			return err
		case state.Exclusive != nil: // taking a number reports what is wrong with the counter
			s.Site.Home = g.Home()
			s.noteKind(state.Exclusive)
			return nil
		case state.Claim != nil:
			return cmp.Or(engine.CheckLeft(state.Claim), error(engine.Unconverted(s.Name, state.Issuer)))
		}
	}
	c, err := s.readLayout(ctx)
	createdAtFirstUse := s.Site.Embedded && s.Site.Counters == ""
	switch {
	case createdAtFirstUse && errors.Is(err, engine.ErrNoCounter):
		s.unused = err
	case err != nil:
		return err
	case !c.Shared:
		return engine.Unconverted(s.Name, c.Issuer)
	case createdAtFirstUse: // it has only issued tokens so far
		s.unused = engine.RefuseOwner("scope " + s.Name)
	default:
		return (&engine.ExclusiveScope{Scope: s.Name, Workers: true}).Unfinished()
	}
	return nil
}

// readLayout reads the scope's counter. A program's own issuer tells only the counter's id.
func (s *Scope) readLayout(ctx context.Context) (c engine.Counter, err error) {
	iss, err := s.Site.Issuer(ctx)
	if err != nil {
		return c, err
	}
	if table := private.Lookup[engine.WorkerTable](iss); table != nil {
		return table.ReadCounter(ctx, s.Name)
	}
	c.Issuer, c.Number, err = iss.Peek(ctx, s.Name)
	return c, err
}
