// Package owner makes a program the owner of a scope. [Find] locates the scope. [Scope.Take] gets a token:
// from the counter alone, together with the lease, or from a supplied number. [Owner.Claim] fences out the
// previous owner and waits for its requests, and [Owner.Close] releases the permits and the lease. In a shared
// scope, [Scope.Take] gets a worker's token instead, and nothing is claimed.
package owner

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// A Scope is a scope that was found, and how this program gets its token.
type Scope struct {
	Name string
	// URL is the prefix with a trailing slash, if the scope was given as a URL. The scope need not exist yet.
	URL string
	// Site has the scope's counter, and its Home unless that is not known.
	Site site.Site
	// Number, unless it is zero, is the number that the program supplies for a numbered scope.
	Number engine.Number
	// Token, unless it is zero, is the token of an existing owner that the program joins.
	Token engine.Token
	// Outer are the runs that surround the program.
	Outer []*Outer

	seen    readings
	prefix  prefix
	workers *engine.ExclusiveScope // the fence, if [Scope.ForWorkers]
	// unused is set for a name that the embedded store turns into a shared scope at its first write. It is the refusal of an owner.
	unused error
}

// readings caches what was read while finding the scope, so that taking a token need not read it again.
type readings struct {
	at     time.Time
	bucket string
	guard  *engine.Guard          // of bucket, with the scope's root
	fence  *engine.ExclusiveScope // as guard has read it
	lease  *issuer.LeaseRecord
	// searched means that a search among other scopes has read fence, so guard has not kept it for a claim.
	searched bool
	// absent is the result of a search that found no scope for the URL. It may be outdated, because a scope
	// is created with conditional writes, and its overlap checks read the store again.
	absent *scope.Scope
}

// recent returns the cached reads, without those that are too old to rely on.
func (s *Scope) recent() readings {
	if time.Since(s.seen.at) > peekTimeout {
		s.seen.fence = nil
		s.seen.lease = nil
		s.seen.absent = nil
	}
	return s.seen
}

// peekTimeout limits a read that only improves a message. It is also the maximum age of cached reads.
const peekTimeout = 5 * time.Second

// A Query says which scope to find.
type Query struct {
	// Name is the scope's name, or the URL of the prefix that it owns.
	Name   string
	Number engine.Number
	// File says that Name must be the URL of one file.
	File bool
	// Near is the bucket that the program works in, if that is known. Without a root, the fence of a numbered
	// scope is at the top level of this bucket.
	Near string
	// Writes reports whether the program is about to take a token and write to Near. Find then prefetches,
	// concurrently, what those steps need.
	Writes bool
	// Leases reports whether that token will be taken with the lease. The lease then need not be prefetched
	// for [Scope.NoteLease].
	Leases bool
	// Lists reports whether the program will call [Scope.CheckListable]. For a URL, Find then tries the listing concurrently.
	Lists bool
	// HasToken reports whether the program was given a token. That may be of this scope, so Find calls no table.
	HasToken bool
	// DryRun is the DryRun field of [Options.Claim].
	DryRun bool

	guard *engine.Guard // of the URL's bucket, if several queries share one
}

// Of returns the scope of tok, for a program that was given that token. near is as in [Query]. Only the token of a named,
// shared scope takes requests, because its counter has the scope's home.
func Of(ctx context.Context, at site.Site, tok engine.Token, near string) (*Scope, error) {
	s := &Scope{Name: tok.Scope(), Site: at.For(tok.Scope()), Token: tok, prefix: prefix{configured: at}}
	if s.Site.Home = cmp.Or(tok.Home(), s.Site.Home); s.Site.Home != "" {
		return s, nil
	}
	if at.Root != "" || near != "" {
		s.Site = s.Site.WithCounterAtHome(ctx, cmp.Or(at.Root, "s3://"+near), s.Name, tok.Issuer())
	}
	s.seen.at = time.Now()
	return s, s.findCounted(ctx, Query{Near: near, Writes: near != ""})
}

// Find determines where a scope's fence is. It changes nothing. If the counter is unusable, the scope has no home,
// and [Scope.Take] reports the problem.
func Find(ctx context.Context, at site.Site, q Query) (*Scope, error) {
	if q.File || scope.IsURL(q.Name) {
		s, err := findURL(ctx, at, q)
		if err == nil && !q.Writes {
			err = s.findLost(ctx)
		}
		return s, err
	}
	if err := engine.CheckScope(q.Name); err != nil {
		return nil, err
	}
	s := &Scope{Name: q.Name, Site: at.For(q.Name), Number: q.Number, seen: readings{at: time.Now()}, prefix: prefix{configured: at}}
	if s.Numbered() {
		return s, s.findNumbered(ctx, q.Near)
	}
	if err := s.findCounted(ctx, q); err != nil {
		return s, s.unlessNumbered(ctx, q.Near, err)
	}
	return s, nil
}

// Numbered reports whether the program supplies its own number instead of using a counter.
func (s *Scope) Numbered() bool { return s.Number != engine.Number{} }

// findCounted reads the scope's home from its counter. For a writer, it concurrently prefetches the fence,
// the profile and the lease from their most likely locations.
func (s *Scope) findCounted(ctx context.Context, q Query) error {
	var ahead sync.WaitGroup
	defer ahead.Wait()
	guessing, wrong := context.WithCancel(ctx)
	defer wrong()
	seen := s.seen
	if q.Writes {
		if g, err := s.Site.Guard(ctx, q.Near); err == nil {
			seen.bucket = q.Near
			seen.guard = g
			ahead.Go(func() { seen.fence, _ = g.ExclusiveScope(guessing, "", s.Name) })
			ahead.Go(func() { s.Site.PrefetchProfile(guessing, q.Near) })
		}
	}
	iss, err := s.Site.Issuer(ctx)
	if err != nil {
		return err
	}
	if q.Writes && s.Token.IsZero() {
		ahead.Go(func() { seen.lease = peekLease(ctx, iss, s.Name) })
	}
	home, err := iss.Home(ctx, s.Name)
	if err != nil && !errors.Is(err, engine.ErrIssuerRefuses) {
		return err
	}
	home = cmp.Or(s.Site.Home, home)
	right := seen.guard != nil && (home == "" || home == seen.guard.Home())
	if !right {
		wrong()
	}
	ahead.Wait()
	s.Site.Home = home
	s.seen.lease = seen.lease
	if right && home != "" {
		s.seen = seen
		s.noteKind(seen.fence)
	}
	if home == "" && q.Writes && s.Site.Embedded && s.Site.DryRun {
		return s.useDraft(ctx, q.Near)
	}
	return nil
}

// peekLease returns the lease, or nil if it can't be read.
func peekLease(ctx context.Context, leases issuer.LeaseStore, scope string) *issuer.LeaseRecord {
	r, err := leases.Lease(ctx, scope)
	if err != nil {
		return nil
	}
	return &r
}

// findNumbered reads the fence of a scope that has no counter to ask.
func (s *Scope) findNumbered(ctx context.Context, near string) error {
	g, state, err := s.nearbyFence(ctx, near)
	damaged := errors.Is(err, engine.ErrBrokenFence) || errors.Is(err, engine.ErrChangedFence)
	if r, ok := errors.AsType[*engine.Refusal](err); ok && damaged {
		r.Cures = nil // the refusal's fixes need a counter
		err = engine.WithCures(err, makeNumbered)
	}
	switch {
	case err != nil:
		return err
	case g == nil:
		return usage.Errorf("where is the fence of scope %s? With --number, pass --root s3://BUCKET or set S3FENCE_ROOT", s.Name)
	case state.Exclusive != nil:
		s.Site.Home = g.Home()
		s.seen.fence = state.Exclusive
		s.noteKind(state.Exclusive)
		s.seen.guard = g
		s.seen.bucket, _, err = s.Site.RootOf(near)
	}
	return err
}

// unlessNumbered returns issuerErr, the error of an unreachable issuer. If the scope is numbered and so needs
// no issuer, it returns the Guard's refusal instead.
func (s *Scope) unlessNumbered(ctx context.Context, near string, issuerErr error) error {
	if errors.Is(issuerErr, usage.Err) {
		return issuerErr
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	if g, state, err := s.nearbyFence(ctx, near); err == nil && state.Issuer.Numbered() {
		_, err = g.TakeToken(ctx, s.Name, func(context.Context, *engine.Record) (engine.Token, error) { return engine.Token{}, issuerErr })
		return err
	}
	return issuerErr
}

// nearbyFence reads the fence without asking an issuer where it is. The Guard is nil if neither the site nor
// near gives a location.
func (s *Scope) nearbyFence(ctx context.Context, near string) (g *engine.Guard, state engine.ScopeState, err error) {
	if g, err = s.Site.RootGuard(ctx, near); g != nil {
		state, err = g.ScopeState(ctx, "", s.Name)
	}
	return g, state, err
}

// Guard returns a Guard for the scope's writes to bucket. If possible, it reuses the Guard that has already
// read the fence.
func (s *Scope) Guard(ctx context.Context, bucket string) (*engine.Guard, error) {
	if s.seen.guard != nil && s.seen.bucket == bucket {
		return s.seen.guard, nil
	}
	return s.Site.Guard(ctx, bucket)
}

// RootGuard returns a Guard for the bucket of the scope's fence. It is nil if the scope has neither a home nor a root.
func (s *Scope) RootGuard(ctx context.Context) (*engine.Guard, error) {
	bucket, _, err := s.Site.RootOf("")
	if err != nil || bucket == "" {
		return nil, err
	}
	return s.Guard(ctx, bucket)
}

// Fence returns the scope's fence, as recently read through g, or nil if the scope has no home. A fence
// that is lost or damaged, or that g would look for under another root, is refused.
func (s *Scope) Fence(ctx context.Context, g *engine.Guard) (*engine.ExclusiveScope, error) {
	if s.Site.Home == "" {
		return nil, nil
	}
	if seen := s.recent(); seen.fence != nil && seen.guard == g {
		return seen.fence, nil
	}
	at := time.Now()
	fence, err := g.ExclusiveScope(ctx, s.Site.Home, s.Name)
	if err == nil {
		if s.seen.guard != g {
			s.seen.bucket = ""
		}
		s.seen.at = at
		s.seen.guard = g
		s.seen.fence = fence
		s.seen.searched = false
	}
	return fence, err
}

// Owns returns the scope's prefixes, from [Scope.Fence].
func (s *Scope) Owns(ctx context.Context, g *engine.Guard) ([]string, error) {
	if s.prefix.missing {
		return []string{s.URL}, nil
	}
	fence, err := s.Fence(ctx, g)
	if fence == nil {
		return nil, err
	}
	return fence.Owns, nil
}
