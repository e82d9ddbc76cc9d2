package audit

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// UseSite sets the functions with which the audit of g's bucket reads the counters and the fences of a site. Set Prefix
// first. issuerGiven is as for [scope.NewLookup].
func (o *Options) UseSite(ctx context.Context, at site.Site, g *engine.Guard, issuerGiven bool) error {
	scopes, err := scope.NewLookup(ctx, at, g, issuerGiven)
	if err != nil {
		return err
	}
	o.Counter = scopes.Counter
	o.Exclusive = scopes.Exclusive
	o.Owners = scopes.Owners
	o.Fence = g.Claimed

	folder := g.Store().URL("")
	if parent, _, ok := strings.CutLast(o.Prefix, "/"); ok {
		folder += parent + "/"
	}
	o.ExclusiveScopes = func(ctx context.Context) ([]*engine.ExclusiveScope, error) {
		fences, unlisted := g.ExclusiveScopes(ctx)
		for f, err := range g.OverlappingElsewhere(ctx, folder) { // a scope with several buckets has its fence in only one
			if unlisted = errors.Join(unlisted, err); f != nil {
				fences = append(fences, f)
			}
		}
		return fences, unlisted
	}
	o.OwnedSince = func(ctx context.Context, f *engine.ExclusiveScope) (time.Time, error) {
		home, err := at.Store(ctx, f.Home())
		if err != nil {
			return time.Time{}, err
		}
		return engine.New(home, &engine.Options{Logger: o.Logger}).OwnedSince(ctx, f)
	}
	return nil
}
