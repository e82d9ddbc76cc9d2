package scope

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// A bucket can have a second name, such as an access point's alias. The overlap checks compare URLs, so scopes
// under different names could own the same objects.

// peekOtherName is [otherName] for a hint about the bucket of url. It ignores errors. A site
// looks up each bucket only once, because a job may have many refused writes.
func peekOtherName(ctx context.Context, at site.Site, url string) (name, fences string) {
	top := scopename.Top(url)
	if known, ok := at.OtherNames.Load(top); ok {
		return known.([2]string)[0], known.([2]string)[1]
	}
	limited, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	if store, err := at.Store(limited, url); err == nil {
		name, fences, _ = otherName(limited, engine.New(store, &engine.Options{Logger: at.Options.Logger}))
	}
	if ctx.Err() == nil { // a cancelled lookup says nothing about the bucket
		at.OtherNames.Store(top, [2]string{name, fences})
	}
	return name, fences
}

func useOtherName(name, fences string) string {
	return "this bucket has scopes under the name " + name + "; use that name, or its objects could have two owners " +
		"(if the bucket is an independent copy, delete " + fences + ")"
}

// BucketNameCure returns the fix that must replace any offer to own url, if its bucket is known to have
// scopes under another name. Otherwise it returns "".
func BucketNameCure(ctx context.Context, at site.Site, url string) string {
	name, fences := peekOtherName(ctx, at, url)
	if name == "" {
		return ""
	}
	return scopename.Top(url) + ": " + useOtherName(name, fences)
}

// checkBucketName refuses the prefix at url, if g's bucket has scopes under another name.
func checkBucketName(ctx context.Context, g *engine.Guard, url string) error {
	name, fences, err := otherName(ctx, g)
	if name == "" {
		return err
	}
	return &engine.Refusal{Reason: engine.ErrScopeMismatch, URL: url, Detail: useOtherName(name, fences)}
}

// checkBucketNames refuses the prefixes at urls if one of their buckets has scopes under another name.
func (m *maker) checkBucketNames(ctx context.Context, urls []string) error {
	checked := make(map[string]bool)
	for _, url := range urls {
		if checked[bucketOf(url)] {
			continue
		}
		checked[bucketOf(url)] = true
		store, err := m.at.Store(ctx, url)
		if err != nil {
			return err
		}
		err = checkBucketName(ctx, engine.New(store, &engine.Options{Logger: m.at.Options.Logger}), url)
		if err != nil && !errors.Is(err, engine.ErrDenied) { // a role may be confined to its root
			return err
		}
	}
	return nil
}
