package owner

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// FindEach concurrently finds the scopes of several URLs, for a [Group]. After an error, failed is the URL that the error
// is about, if it is about only one.
func FindEach(ctx context.Context, at site.Site, queries []Query) (scopes []*Scope, failed string, err error) {
	var urls []string
	for _, q := range queries {
		url := s3text.Folder(q.Name)
		if i := slices.IndexFunc(urls, func(other string) bool { return other != url && scopename.Overlap(other, url) }); i >= 0 {
			return nil, "", usage.Errorf("%s and %s overlap: leave out one of them", urls[i], url)
		}
		urls = append(urls, url)
	}
	scopes = make([]*Scope, len(queries))
	errs := make([]error, len(queries))
	var finding sync.WaitGroup
	guards := make(map[string]*engine.Guard) // the Guard that will claim a scope must have read its fence
	for i, q := range queries {
		bucket, _, _ := s3text.ParseURL(q.Name) // Find reports this error, and the next
		if guards[bucket] == nil {
			guards[bucket], _ = at.At("").Guard(ctx, bucket)
		}
		q.guard = guards[bucket]
		finding.Go(func() { scopes[i], errs[i] = Find(ctx, at, q) })
	}
	finding.Wait()
	for i, s := range scopes {
		if errors.Is(errs[i], engine.ErrScopeMismatch) {
			if err := checkOneRoot(ctx, at, urls[i], urls); err != nil {
				return nil, "", err
			}
		}
		if errs[i] != nil {
			return nil, queries[i].Name, errs[i]
		}
		for _, other := range scopes[:i] {
			if other.Name == s.Name && other.Site.Home != s.Site.Home {
				return nil, "", usage.Errorf("%s and %s belong to two scopes that are both named %s, so one run can't own both", other.URL, s.URL, s.Name)
			}
		}
	}
	return scopes, "", nil
}

// checkOneRoot refuses the URLs if refused has a scope under another root, and choosing that root would hide the scope of another URL.
func checkOneRoot(ctx context.Context, at site.Site, refused string, urls []string) error {
	f := scope.OwnerOf(ctx, at, refused)
	if f == nil || !slices.Contains(f.Owns, refused) {
		return nil
	}
	for _, url := range urls {
		if other := scope.OwnerOf(ctx, at, url); other == nil || other.Home() != f.Home() {
			return usage.Errorf("the scope of %s has its state under %s, but that of %s does not, so one run can't own both: "+
				"nest a run of one inside a run of the other", refused, f.Home(), url)
		}
	}
	return nil
}
