package scope

import (
	"context"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/internal/site"
)

// A bucket can have a second name, such as an access point's alias. The overlap checks compare URLs, so scopes
// under different names could own the same objects.

// otherName returns a name under which g's bucket has URL scopes, other than g's own, or "" if there is none.
// fences is the URL of the prefix that holds their fences.
func otherName(ctx context.Context, g *guard.Guard) (name, fences string, err error) {
	own := bucketOf(g.Store().URL(""))
	reserved := guard.RootKey("", "scopes/"+scopename.Reserved)
	for info, err := range g.Walk(ctx, reserved, &guard.WalkOptions{Own: true, Listed: true, Delimiter: "/"}) {
		if err != nil {
			return "", "", err
		}
		if name := strings.TrimSuffix(strings.TrimPrefix(info.Key, reserved), "/"); info.Prefix && name != own {
			return name, info.URL, nil
		}
	}
	return "", "", nil
}

// peekOtherName is [otherName] for a hint or a warning about the bucket of url. It ignores errors.
func peekOtherName(ctx context.Context, at site.Site, url string) (name, fences string) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	if store, err := at.Store(ctx, url); err == nil {
		name, fences, _ = otherName(ctx, guard.New(store, &guard.Options{Logger: at.Options.Logger}))
	}
	return name, fences
}

func useOtherName(name, fences string) string {
	return "this bucket has scopes under the name " + name + "; use that name for the bucket, or its objects could have two owners; " +
		"only if the bucket is a copy, delete " + fences
}

// checkBucketName refuses a first use in a bucket that has scopes under another name.
func (s *Scope) checkBucketName(ctx context.Context, g *guard.Guard) error {
	name, fences, err := otherName(ctx, g)
	if name == "" {
		return err
	}
	return &guard.Refusal{Reason: guard.ErrScopeMismatch, URL: s.URL, Detail: useOtherName(name, fences)}
}

// BucketNameAdvice returns the advice that must replace any offer to own url, if its bucket is known to have
// scopes under another name. Otherwise it returns "".
func BucketNameAdvice(ctx context.Context, at site.Site, url string) string {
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
