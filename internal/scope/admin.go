package scope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// An Admin shows, repairs and ends the scopes of one issuer, in the buckets that they write to.
type Admin struct {
	// Issuer keeps the counters and leases. It may be nil, since numbered scopes have neither.
	Issuer issuer.ExclusiveIssuer
	// IssuerName names the issuer in errors, such as dynamodb://s3fence.
	IssuerName string
	// DefaultIssuer indicates that the user did not choose Issuer explicitly. An S3 counter under the
	// same root as a scope's fence then takes precedence. A URL scope has its counter or its pointer there.
	DefaultIssuer bool
	// URLs opens the tables that have the counters of URL scopes. If it is nil, such scopes are refused.
	URLs *site.Site
	// Guard returns a Guard for the bucket of url, with the root that the writers use. home, unless it is
	// empty, is the root of the scope that the Guard is for. The Guard needs the option OpenBucket.
	// The function is never called concurrently.
	Guard func(ctx context.Context, url, home string) (*engine.Guard, error)
}

// indexed returns a Guard like g whose overlap checks use index. It must take no permit, since nobody would release it.
func indexed(g *engine.Guard, index *engine.FenceIndex) *engine.Guard {
	o := g.Options()
	o.FenceIndex = index
	return engine.New(g.Store(), &o)
}

// concurrent returns an Admin like s whose Guard may be called concurrently.
func (s Admin) concurrent() Admin {
	open := s.Guard
	var mu sync.Mutex
	s.Guard = func(ctx context.Context, url, home string) (*engine.Guard, error) {
		mu.Lock()
		defer mu.Unlock()
		return open(ctx, url, home)
	}
	return s
}

// open returns a Guard for url, and the key in url.
func (s Admin) open(ctx context.Context, url, home string) (g *engine.Guard, key string, err error) {
	if g, err = s.Guard(ctx, url, home); err != nil {
		return nil, "", err
	}
	bucket := g.Store().URL("")
	key, ok := strings.CutPrefix(url, bucket)
	switch {
	case ok:
		return g, key, nil
	case url+"/" == bucket:
		return g, "", nil
	}
	return nil, "", fmt.Errorf("%w: %q is not in %s, the bucket that Admin.Guard opened for it", engine.ErrInvalid, redact.URL(url), bucket)
}

// store opens the bucket whose URL is top, to check it for other scopes.
func (s Admin) store(ctx context.Context, top string) (engine.Store, error) {
	g, err := s.Guard(ctx, top, "")
	if err != nil {
		return nil, err
	}
	return g.Store(), nil
}

// of returns the site that has the counter of scope. near is a URL in a bucket that the scope writes
// to, and home is as for [Admin.Guard].
func (s Admin) of(ctx context.Context, scope, near, home string) (Admin, error) {
	if bucket, ofURL := scopename.Bucket(scope); ofURL {
		near = "s3://" + bucket + "/"
		home = near
	} else if !s.DefaultIssuer {
		return s, nil
	}
	g, _, err := s.open(ctx, near, home)
	if err != nil {
		return s, err
	}
	home = cmp.Or(home, g.Home())
	if g, _, err = s.open(ctx, home, home); err != nil { // the root may be in another bucket
		return s, err
	}
	return s.beside(ctx, scope, g, home)
}

// beside returns the site that uses the S3 counters under home, a root in g's bucket, if the counter of
// scope is there. Otherwise it returns s, with an error unless that counter is known to be absent.
func (s Admin) beside(ctx context.Context, scope string, g *engine.Guard, home string) (Admin, error) {
	prefix, inBucket := strings.CutPrefix(home, g.Store().URL(""))
	counters := issuer.NewS3(g.Store(), prefix)
	if _, ofURL := scopename.Bucket(scope); !ofURL {
		if !s.DefaultIssuer || !inBucket {
			return s, nil
		}
		switch _, err := g.Stat(ctx, engine.ScopeKey(prefix, "counters", scope)); {
		case errors.Is(err, engine.ErrNotFound):
			return s, nil
		case err != nil && engine.ReasonOf(err) == "": // the issuer reports a damaged counter
			return s, fmt.Errorf("find out whether the counter of scope %s is under %s (name the issuer to skip this): %w", scope, home, err)
		}
	}
	s.Issuer = counters
	s.IssuerName = strings.TrimSuffix(home, "/")
	s.DefaultIssuer = false
	return s, nil
}

// unlessDenied returns nil in place of a denial.
func unlessDenied(err error) error {
	if errors.Is(err, engine.ErrDenied) {
		return nil
	}
	return err
}

// home returns the home that the counter of scope records, or "" for an unusable counter. If the issuer has only
// a pointer to the counter, it returns that too.
func (s Admin) home(ctx context.Context, scope string) (string, *pointer.Pointer, error) {
	if s.Issuer == nil {
		return "", nil, nil
	}
	home, err := s.Issuer.Home(ctx, scope)
	if p, ok := errors.AsType[*pointer.Pointer](err); ok && s.URLs != nil {
		return s.URLs.For(scope).Home, p, nil
	}
	if errors.Is(err, engine.ErrIssuerRefuses) {
		err = nil
	}
	return home, nil, err
}

// follow is [Admin.home], but switches s to the table that a pointer names.
func (s *Admin) follow(ctx context.Context, scope string) (string, error) {
	home, p, err := s.home(ctx, scope)
	if p != nil {
		s.IssuerName = p.URL()
		s.Issuer, err = s.URLs.For(scope).Follow(ctx, p)
	}
	return home, err
}

// counters yields the scopes that have a counter at the issuer, and the URL scopes that have one under
// the roots. A scope may be yielded twice.
func (s Admin) counters(ctx context.Context, roots ...*engine.Guard) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for scope, err := range urlCounters(ctx, roots) {
			if !yield(scope, err) {
				return
			}
		}
		if s.Issuer != nil {
			s.Issuer.Scopes(ctx)(yield)
		}
	}
}

// urlCounters yields the URL scopes that have a counter or a pointer under the roots.
func urlCounters(ctx context.Context, roots []*engine.Guard) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, g := range roots {
			for _, folder := range []string{scopename.Later, scopename.Reserved} {
				for scope, err := range g.Scopes(ctx, "counters/"+strings.TrimSuffix(folder, "/")) {
					// A role that may not list these counters has already had that error for the fences, or has
					// no such scopes.
					if !errors.Is(err, engine.ErrDenied) && !yield(folder+scope, err) {
						return
					}
				}
			}
		}
	}
}

// inRegion names the Region of the issuer's table for a message, if the issuer has one.
func (s Admin) inRegion() string { return dynamo.Of(s.Issuer).InRegion() }

// refuse returns the error for a counter that can't be trusted.
func (s Admin) refuse(scope, detail string, cures ...engine.CureKind) *issuer.Error {
	e := &issuer.Error{Source: s.IssuerName, Scope: scope, Detail: detail}
	for _, kind := range cures {
		e.Cures = append(e.Cures, engine.Cure{Kind: kind, Scope: scope})
	}
	return e
}

// otherCounter returns the error for a counter whose issuer id (own) differs from the id found in the
// buckets (used).
func (s Admin) otherCounter(scope string, own, used engine.IssuerID) error {
	return &engine.Refusal{
		Reason: engine.ErrIssuerMismatch, URL: "scope " + scope,
		Detail: fmt.Sprintf("it was written with issuer id %s, but its counter in %s has %s", used, s.IssuerName+s.inRegion(), own),
		Cures:  []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: scope, Issuer: used}},
	}
}
