package ops

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// An adminSite is the command's issuer and buckets, for a [scope.Admin].
type adminSite struct {
	scope.Admin
	at site.Site // where the scope's counter and fence are
	// name is the name of the command's scope, and url is its prefix if the scope was given as a URL.
	name, url string
	// noIssuer is why the issuer could not be opened. A numbered scope needs no issuer.
	noIssuer error
}

// use makes s open the counters and the buckets of at.
func (s *adminSite) use(at site.Site) {
	at = at.InBucket() // package admin follows the pointers
	s.at = at
	s.Guard = func(ctx context.Context, url, home string) (*engine.Guard, error) {
		bucket, _, err := cli.ParseURL(url)
		if err != nil {
			return nil, err
		}
		return at.At(home).Guard(ctx, bucket)
	}
}

// openAdmin opens the site of the scope with this name or URL, or of all scopes.
func (op *Operator) openAdmin(ctx context.Context, name string, use traits.Scope) (s adminSite, err error) {
	s.name = name
	at := op.stores.Site.For(name)
	if scope.IsURL(name) {
		if err := op.scopes.Follow(owner.Find(ctx, op.stores.Site, owner.Query{Name: name})); err != nil {
			return s, err
		}
		s.name = op.scopes.Current.Name
		s.url = op.scopes.Current.URL
		at = op.scopes.Current.Site
	}
	if use != traits.Repairs && at.Chosen != "" { // only a repair may contradict a pointer
		if _, err := at.Issuer(ctx); errors.Is(err, usage.Err) {
			return s, err
		}
	}
	s.use(at)
	s.URLs = &op.stores.Site
	if s.IssuerName, err = op.settings.IssuerName(s.at); err != nil {
		return s, err
	}
	s.DefaultIssuer = s.at.IssuerIsImplicit
	iss, err := s.at.Issuer(ctx)
	switch {
	case ctx.Err() != nil, errors.Is(err, usage.Err):
		return s, errors.Join(err, ctx.Err())
	case err == nil:
		s.Issuer = iss
	}
	s.noIssuer = err
	return s, nil
}

// isUnrelated reports whether the URL argument of status is unrelated to the one scope that is selected. f is that
// scope's fence, or nil.
func (op *Operator) isUnrelated(ctx context.Context, s adminSite, url string, f *engine.ExclusiveScope) bool {
	folder := strings.TrimSuffix(url, "/") + "/"
	switch {
	case f != nil: // the URL may also say where the fence is
		return !strings.HasPrefix(f.URL, folder) && !slices.ContainsFunc(f.Owns, func(owned string) bool { return scopename.Overlap(owned, folder) })
	case s.url != "":
		return !scopename.Overlap(s.url, folder)
	case folder != scopename.Top(folder): // an unconverted scope may have written under any prefix that has no owner
		other := scope.OwnerOf(ctx, op.stores.Site, folder)
		return other != nil && other.Scope != s.name
	}
	return false
}

// statusOfURL shows the scopes of a URL instead of the selected scope, unless a flag has selected that.
func (op *Operator) statusOfURL(ctx context.Context, url string, alert *scope.Alert) (err error) {
	if op.scopes.Choice, err = op.scopes.Choice.WithoutScope(url); err != nil {
		return err
	}
	op.scopes.Current = nil
	return runStatus(ctx, op, []string{url}, alert)
}
