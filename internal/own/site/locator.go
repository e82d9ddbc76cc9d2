package site

import (
	"context"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Locator finds where the counters of the scopes under one root are. It is not safe for concurrent use.
type Locator struct {
	Site Site
	// Root is the URL of the root, if any.
	Root string
	// List lets one listing of the root's counters replace a request for each named scope.
	List bool

	atRoot map[string]bool // nil unless the listing has succeeded
}

// Counters returns the URL of the issuer in a bucket that has the scope's counter, whose issuer id is id. It returns ""
// if the counter is in the site's table.
func (l *Locator) Counters(ctx context.Context, scope string, id guard.IssuerID) string {
	at := l.Site.For(scope)
	if at.IssuerIsImplicit && l.Root != "" && l.mayBeAtRoot(ctx, scope) {
		at = at.WithCounterAtHome(ctx, l.Root, scope, id)
	}
	return strings.TrimRight(at.Counters, "/")
}

func (l *Locator) mayBeAtRoot(ctx context.Context, scope string) bool {
	if l.List {
		l.List = false
		l.atRoot = l.list(ctx)
	}
	return l.atRoot == nil || l.atRoot[scope]
}

// list returns the scopes that have a counter under the root, or nil if they can't be listed.
func (l *Locator) list(ctx context.Context) map[string]bool {
	bucket, _, _ := s3text.ParseURL(l.Root) // the caller has opened it
	g, err := l.Site.Guard(ctx, bucket)
	if err != nil {
		return nil
	}
	scopes := make(map[string]bool)
	for scope, err := range g.Scopes(ctx, "counters") {
		if err != nil {
			return nil
		}
		scopes[scope] = true
	}
	return scopes
}
