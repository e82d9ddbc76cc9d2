package scope

import (
	"context"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/own/site"
)

// A bucket can have a second name, such as an access point's alias. The overlap checks compare URLs, so scopes
// under different names could own the same objects.

// peekOtherName is [otherName] for a hint or a warning about the bucket of url. It ignores errors. A site
// looks up each bucket only once, because a job may have many refused writes.
func peekOtherName(ctx context.Context, at site.Site, url string) (name, fences string) {
	top := scopename.Top(url)
	if known, ok := at.OtherNames.Load(top); ok {
		return known.([2]string)[0], known.([2]string)[1]
	}
	limited, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	if store, err := at.Store(limited, url); err == nil {
		name, fences, _ = otherName(limited, guard.New(store, &guard.Options{Logger: at.Options.Logger}))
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

// warnOfOtherNames warns of each bucket of the new scope that has scopes under another name. Init does not
// refuse such a bucket, because teams may use separate access points for separate prefixes.
func (m *maker) warnOfOtherNames(ctx context.Context) {
	var seen []string
	for _, url := range m.Owns {
		top := scopename.Top(url)
		if slices.Contains(seen, top) {
			continue
		}
		seen = append(seen, top)
		if name, _ := peekOtherName(ctx, m.at, top); name != "" {
			m.at.Options.Logger.WarnContext(ctx, "this bucket has scopes under the name "+name+", and s3fence cannot detect an overlap with them: "+
				"objects that are covered under both names have two owners; see docs/reference/exclusive.md#a-bucket-with-two-names", "url", top)
		}
	}
}
