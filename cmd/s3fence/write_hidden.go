package main

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/hidden"
)

// checkHidesNothing refuses a new object that would hide a prefix: one that has objects, or that the user has
// given as the scope.
func (a *uploader) checkHidesNothing(ctx context.Context, g *engine.Guard, at location) error {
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
func (a *uploader) checkDestination(ctx context.Context, g *engine.Guard, at location) error {
	err := a.checkHidesNothing(ctx, g, at)
	if errors.Is(err, hidden.ErrHides) {
		err = engine.WithCures(err, engine.Cure{Kind: hint.AddSlash, URL: at.folder().url})
	}
	return err
}

// checkTreeHidesNothing refuses a directory if the object of one of its files would hide a prefix.
func (a *uploader) checkTreeHidesNothing(ctx context.Context, g *engine.Guard, dir string, w dirsync.Walk, at location) error {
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
