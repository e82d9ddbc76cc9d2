package scopename_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// The names are stored, so they must never change.
func TestNames(t *testing.T) {
	for url, want := range map[string]string{
		"s3://www/":                         "s3fence/url/www/bwmi6o4ztc67",
		"s3://bucket/reports/":              "s3fence/url/bucket/reports/ofgrl4sbeomz",
		"s3://bucket/t/date=2026-12-26/":    "s3fence/url/bucket/t/date-2026-12-26_uhww/37hjyegioal4",
		"s3://bucket/.cache/part.json/отч/": "s3fence/url/bucket/-cache_6rmb/part-json_qhnn/---_eeft/6hwszgnlha7s",
	} {
		if got := scopename.Of(url); got != want {
			t.Errorf("%s is named %s, want %s", url, got, want)
		}
	}
}

func TestEveryPrefixHasAName(t *testing.T) {
	seen := make(map[string]string)
	for _, bucket := range []string{"b", strings.Repeat("b", 63)} {
		for _, prefix := range []string{
			"a/", "a-b/", "a=b/", "a b/", "A/", "漢字/", "漢/", "x.json/", "..x/", strings.Repeat("long", 225) + "/",
			strings.Repeat("a/", 450), strings.Repeat("a/", 449) + "b/", strings.Repeat("thirty-characters-in-each-part/", 20),
		} {
			url := "s3://" + bucket + "/" + prefix
			name := scopename.Of(url)
			if err := engine.CheckScope(name); err != nil || seen[name] != "" || strings.Contains(name, "/.") || strings.Contains(name, ".json/") {
				t.Errorf("%s is named %s, like %q: %v", url, name, seen[name], err)
			}
			seen[name] = url
			if got, ok := scopename.Bucket(name); !ok || got != bucket {
				t.Errorf("the bucket of %s is %q", name, got)
			}
			if got, _ := scopename.URL(name, url+"sub/object"); got != url {
				t.Errorf("the URL of %s is %q", name, got)
			}
			for above := range scopename.Folders(url) {
				if !strings.HasPrefix(name, scopename.Head(above)) {
					t.Errorf("%s is not listed below %s", url, above)
				}
			}
		}
	}
}

// Otherwise a first use would read the fences of all days.
func TestSiblingsHaveHeadsOfTheirOwn(t *testing.T) {
	var heads []string
	for day := range 100 {
		heads = append(heads, scopename.Head(fmt.Sprintf("s3://%s/%sdate=%d/", strings.Repeat("b", 63), strings.Repeat("a-rather-long-folder/", 6), day)))
	}
	if slices.Sort(heads); len(slices.Compact(heads)) != 100 {
		t.Errorf("100 days share heads: %q", heads)
	}
}
