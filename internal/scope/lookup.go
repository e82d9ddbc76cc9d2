package scope

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
)

// A Lookup reads the counters and the fences of the scopes that an audit of one bucket encounters. It is safe
// for concurrent use.
type Lookup struct {
	at site.Site
	g  *engine.Guard
	// issuer returns nil if there is none.
	issuer func() issuer.ExclusiveIssuer
}

// NewLookup returns the Lookup for g's bucket. An issuer that the user specified must exist. The default one
// need not, and is opened only when a scope needs it.
func NewLookup(ctx context.Context, at site.Site, g *engine.Guard, named bool) (l Lookup, err error) {
	if named {
		_, err = at.ProvenIssuer(ctx)
	}
	var iss issuer.ExclusiveIssuer
	unopened := make(chan struct{}, 1) // a sync.Once would keep testing/synctest from advancing during a request
	unopened <- struct{}{}
	return Lookup{at, g, func() issuer.ExclusiveIssuer {
		if _, first := <-unopened; first {
			defer close(unopened)
			var err error
			if iss, err = at.ProvenIssuer(ctx); err != nil {
				at.Options.Logger.WarnContext(ctx, "numbers are not checked against their counters", "error", err)
			}
		}
		return iss
	}}, err
}

// counters returns the issuer of a scope, nil if there is none to ask. That of a URL scope may have only its pointer.
func (l Lookup) counters(ctx context.Context, name string) issuer.ExclusiveIssuer {
	if bucket, ofURL := Bucket(name); ofURL {
		if l.g.Store().URL("") != "s3://"+bucket+"/" { // the object is a copy
			return nil
		}
		return Counter(l.g.Store())
	}
	if beside := l.at.WithCounterAtHome(ctx, l.g.Home(), name, engine.IssuerID{}); beside.Counters != l.at.Counters {
		iss, _ := beside.Issuer(ctx) // it has just been read
		return iss
	}
	return l.issuer()
}

// Counter returns the issuer id and the last number of a scope, or [errors.ErrUnsupported].
func (l Lookup) Counter(ctx context.Context, name string) (engine.IssuerID, int64, error) {
	iss := l.counters(ctx, name)
	if iss == nil {
		return engine.IssuerID{}, 0, errors.ErrUnsupported
	}
	if _, ofURL := Bucket(name); !ofURL {
		return iss.Peek(ctx, name)
	}
	_, id, last, err := l.at.Peek(ctx, name)
	return id, last, err
}

// Exclusive reads the fence of a scope, unless the scope is unconverted. It looks in the home that the scope's name or
// counter gives, or else under the root.
func (l Lookup) Exclusive(ctx context.Context, name string) (*engine.ExclusiveScope, error) {
	// A Guard keeps every fence that it reads, so each scope gets its own.
	opts := &engine.Options{Logger: l.at.Options.Logger}
	if l.at.For(name).Home == l.g.Store().URL("") { // the intact fence of a URL scope takes one request
		if f, _ := engine.New(l.g.Store(), opts).ExclusiveScope(ctx, "", name); f != nil {
			return f, nil
		}
	}
	near, nearErr := l.g.ScopeState(ctx, "", name)
	if near.Issuer.Numbered() || name == engine.ProfileScope {
		return near.Exclusive, nil
	}
	var home string
	if iss := l.counters(ctx, name); iss != nil {
		if home = l.at.For(name).Home; home == "" {
			home, _ = iss.Home(ctx, name) // the audit reports a counter that it can't read
		}
	}
	if home == "" {
		if errors.Is(nearErr, engine.ErrBrokenFence) {
			return nil, nearErr
		}
		return near.Exclusive, ctx.Err()
	}
	root, err := l.at.Bucket(ctx, bucketOf(home))
	if err != nil {
		return nil, err
	}
	return engine.New(root.Store, opts).ExclusiveScope(ctx, home, name)
}

// Owners reads the list of owners of a scope under home, or with an empty home under the root. A list that is damaged,
// or that the role may not read, counts as empty.
func (l Lookup) Owners(ctx context.Context, home, name string) ([]engine.Owner, error) {
	g := l.g
	if home != "" {
		root, err := l.at.Store(ctx, home)
		if err != nil {
			return nil, err
		}
		g = engine.New(root, &engine.Options{Logger: l.at.Options.Logger})
	}
	owners, err := ReadOwners(ctx, g, home, name)
	if errors.Is(err, engine.ErrDenied) {
		return nil, nil
	}
	return owners, err
}
