package gateway

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// leadsToOwn reports whether a common prefix may exist only because of s3fence's own objects. They are under each scope's
// root, which also has a prefix for the profile of each other bucket: see [engine.ProfileRoot].
func (g *Gateway) leadsToOwn(req *request, prefix string) bool {
	if strings.HasPrefix(engine.OwnPrefix, path.Base(prefix)) { //nolint:gocritic // a delimiter has cut the name
		return true
	}
	url := "s3://" + req.bucket + "/" + prefix
	return slices.ContainsFunc(g.o.Scopes, func(s Scope) bool {
		home := s.Session.Token().Home()
		name, inHome := strings.CutPrefix(url, home)
		if !inHome || name == "" {
			return strings.HasPrefix(home, url)
		}
		buckets := []string{"s3://" + s.Bucket + "/"}
		if s.Bucket == req.bucket && s.covers(prefix) { // the Gateway may serve only some of the scope's buckets
			buckets = g.fence(req, s).Owns
		}
		return slices.ContainsFunc(buckets, func(b string) bool { return strings.HasPrefix(b, "s3://"+name) })
	})
}

// clearIfOnlyOwn clears the entry of a common prefix in a list of versions, if only s3fence's own objects have versions there.
func (e *xmlEntry) clearIfOnlyOwn(ctx context.Context, store engine.Store, prefix string) error {
	for l, err := range store.List(ctx, engine.ListOptions{Prefix: prefix, Versions: true, FirstPage: fewKeys}) {
		switch {
		case unreadable(err):
			return nil
		case err != nil:
			return err
		case !engine.IsOwn(l.Key):
			return nil
		}
	}
	*e = xmlEntry{}
	return nil
}
