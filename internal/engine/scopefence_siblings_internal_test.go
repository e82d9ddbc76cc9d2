package engine

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// FenceOfURL returns the request that stores a new fence for the scope of url. It lets external tests create
// hundreds of scopes without an overlap check for each.
func FenceOfURL(url string) PutRequest {
	s := ExclusiveScope{Scope: scopename.Of(url), Issuer: IssuerID{1}, Owns: []string{url}}
	return s.request(Limit{From: time.Now(), For: time.Minute}, WriteID{1})
}

func TestSiblingCacheIsBounded(t *testing.T) {
	const limit = 16384
	c := new(siblingCache)
	for i := range limit + 2 {
		url := fmt.Sprint("s3://mem/", i, "/")
		c.add(scopename.Of(url), []string{url})
		if c.urls.Len() != min(i+1, limit) {
			t.Fatalf("%d of %d scopes are cached", c.urls.Len(), i+1)
		}
	}
}

func TestSiblingCacheTakesOnlyTheURLOfTheName(t *testing.T) {
	const url, other = "s3://mem/a/b/", "s3://mem/z/"
	name := scopename.Of(url)
	c := new(siblingCache)
	for _, owns := range [][]string{nil, {"s3://mem/a/"}, {url, other}} {
		if c.add(name, owns) || c.unrelated(name, []string{other}) {
			t.Errorf("a scope that owns %q was cached", owns)
		}
	}
	if c.add(scopename.Nth(url, 2), []string{url}) {
		t.Error("a later generation was cached, although it can get more prefixes")
	}
	if !c.add(name, []string{url}) || !c.unrelated(name, []string{other}) || c.unrelated(name, []string{other, "s3://mem/a/"}) {
		t.Errorf("the cache has %q", maps.Collect(c.urls.All()))
	}
}
