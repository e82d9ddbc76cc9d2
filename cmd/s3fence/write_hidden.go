package main

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/hidden"
)

// meantAsPrefix reports whether the user may have meant url, a prefix of the scope, to have objects under it.
func (a *app) meantAsPrefix(scope, url string) bool {
	if prefix, known := a.choice.MeansPrefix(scope); known {
		return prefix
	}
	return a.env.run.Watches(url) // the URL was given to a surrounding run, if at all
}

// mayBeHidden reports whether an object whose key equals the prefix at url may hide the scope's objects from listings.
func (a *app) mayBeHidden(ctx context.Context, scope, url string) bool {
	bucket, _, err := parseURL(url)
	return err == nil && a.meantAsPrefix(scope, url) && a.storeMayHide(ctx, bucket)
}

// storeMayHide reports false if the bucket's store is known to list every object.
func (a *app) storeMayHide(ctx context.Context, bucket string) bool {
	b, err := a.configured.Bucket(ctx, bucket)
	return err != nil || (b.Endpoint != site.AWS && b.Endpoint != site.Local)
}

// checkHidesNothing refuses a new object that would hide a prefix: one that has objects, or that the user has
// given as the scope.
func (a *app) checkHidesNothing(ctx context.Context, g *engine.Guard, at location) error {
	if !a.storeMayHide(ctx, at.bucket) {
		return nil
	}
	if prefix := g.Store().URL(at.key + "/"); a.meantAsPrefix(a.scope.Name, prefix) && !a.choice.MayBeFile(a.scope.Name, prefix) {
		if owns, _ := a.scope.Owns(ctx, g); slices.Contains(owns, prefix) { // taking the token reports an error
			return hidden.CheckNew(ctx, g, at.key)
		}
	}
	return a.scope.PrefetchDuring(ctx, g, at.bucket, func() error { return a.checkWrite(ctx, g, at) })
}

// checkDestination is [app.checkHidesNothing] for a command that also accepts a prefix as its destination.
func (a *app) checkDestination(ctx context.Context, g *engine.Guard, at location) error {
	err := a.checkHidesNothing(ctx, g, at)
	if errors.Is(err, hidden.ErrHides) {
		err = engine.WithCures(err, engine.Cure{Kind: hint.AddSlash, URL: at.folder().url})
	}
	return err
}

// checkTreeHidesNothing refuses a directory if the object of one of its files would hide a prefix.
func (a *app) checkTreeHidesNothing(ctx context.Context, g *engine.Guard, dir string, w dirsync.Walk, at location) error {
	if !a.storeMayHide(ctx, at.bucket) {
		return nil
	}
	keys := func(yield func(string) bool) {
		for res, err := range localio.Rehearse(ctx, dir, withoutWarnings(w), at.key) {
			if err == nil && !yield(res.Key) { // the upload reports errors
				return
			}
		}
	}
	return a.scope.PrefetchDuring(ctx, g, at.bucket, func() error { return hidden.CheckWrites(ctx, g, keys) })
}
