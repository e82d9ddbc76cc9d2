package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/endpoint"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/own/site"
)

// meantAsPrefix reports whether the user may have meant url, a prefix of the scope, to have objects under it. The scope
// of one file is stored in the same way, so only the slash that the user wrote distinguishes them.
func (a *app) meantAsPrefix(scope, url string) bool {
	if _, ofURL := scopename.Bucket(scope); !ofURL {
		return !a.cmd.host.file
	}
	if scope == a.resolvedName {
		return !a.cmd.host.file && strings.HasSuffix(a.given.scope.value, "/")
	}
	return a.env.run.Watches(url) // the URL was given to a surrounding run, if at all
}

// mayBeFile reports whether only the fence of a named scope says that url is a prefix. The fence does not record
// whether init was given a file.
func (a *app) mayBeFile(scope, url string) bool {
	_, ofURL := scopename.Bucket(scope)
	return !ofURL && url != a.given.scope.value
}

// mayBeHidden reports whether an object whose key equals the prefix at url may hide the scope's objects from listings.
func (a *app) mayBeHidden(ctx context.Context, scope, url string) bool {
	bucket, _, err := parseURL(url)
	return err == nil && a.meantAsPrefix(scope, url) && a.storeMayHide(ctx, bucket)
}

// storeMayHide reports false if the bucket's store is known to list every object.
func (a *app) storeMayHide(ctx context.Context, bucket string) bool {
	b, err := a.site.Bucket(ctx, bucket)
	return err != nil || (b.Endpoint != site.AWS && b.Endpoint != site.Local)
}

// warnOfHiddenPrefix warns if a new object may hide a prefix of the command's scope.
func (a *app) warnOfHiddenPrefix(ctx context.Context, g *guard.Guard, object string, dryRun bool) {
	prefix := object + "/"
	if !a.mayBeHidden(ctx, a.scope.Name, prefix) {
		return
	}
	owns, _ := a.scope.Owns(ctx, g) // an error must not fail the finished upload
	switch {
	case !slices.Contains(owns, prefix):
	case dryRun || a.mayBeFile(a.scope.Name, prefix):
		a.log.WarnContext(ctx, fmt.Sprintf("if %s is meant as a prefix and not as a file, end the destination with a slash; %s", object, endpoint.HiddenPrefixHelp))
	default:
		console.WarnOfLoss(ctx, a.log, fmt.Sprintf("on MinIO, the object %s hides everything under %s from listings. "+
			"To upload into the prefix, end the destination with a slash; to remove the object, %s", object, prefix, endpoint.HiddenPrefixHelp))
	}
}
