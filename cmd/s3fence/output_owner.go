package main

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/internal/engine"
)

// newerOwner returns the owner that a stale refusal names, or nil.
func newerOwner(err error) *report.Owner {
	if r, ok := errors.AsType[*engine.Refusal](err); ok {
		return report.NewOwner(r.Owner)
	}
	return nil
}

// findOwner returns the owner of a record that g has read in bucket, or nil. The list of owners is
// under g's root, unless the scope is exclusive and has its home elsewhere. Since a reader may have no
// issuer, the issuer is asked for the home only if the user has named one.
func findOwner(ctx context.Context, a *app, g *engine.Guard, bucket string, r engine.Record) *engine.Owner {
	if o := g.OwnerOf(ctx, "", r); o != nil {
		return o
	}
	if a.given.root.value != "" || (a.given.issuer.value == "" && a.local == nil) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	s, err := a.find(ctx, r.Scope, "")
	if err != nil || !s.Exclusive() || s.Site.Home == g.Home() {
		return nil
	}
	if g, err = s.Guard(ctx, bucket); err != nil {
		return nil
	}
	return g.OwnerOf(ctx, "", r)
}
