package scopename_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestGenerations(t *testing.T) {
	if got, want := scopename.Nth("s3://bucket/reports/", 2), "s3fence/gen/bucket/reports/ofgrl4sb-2"; got != want {
		t.Errorf("the stored name is %s, want %s", got, want)
	}
	for _, url := range []string{"s3://bucket/", "s3://bucket/a-2/", "s3://bucket/day=1/x y/", "s3://bucket/" + strings.Repeat("deep/", 60)} {
		first, _ := scopename.Lineage(scopename.Of(url))
		for _, n := range []int{1, 2, 10, 999} {
			name := scopename.Nth(url, n)
			bucket, _ := scopename.Bucket(name)
			back, _ := scopename.URL(name, url+"key")
			lineage, generation := scopename.Lineage(name)
			if engine.CheckScope(name) != nil || bucket != "bucket" || back != url || lineage != first || generation != n {
				t.Errorf("%s is %s: bucket %q, URL %q, generation %d of %s", url, name, bucket, back, generation, lineage)
			}
			if scopename.Generation(name, url) != n || scopename.Generation(name, url+"x/") != 0 {
				t.Errorf("%s is taken for another generation", name)
			}
			if scopename.Beside(name, url+"x/") || scopename.Beside(name, "s3://bucket/") || !scopename.Beside(name, "s3://other/") {
				t.Errorf("%s is taken to be elsewhere", name)
			}
			if !scopename.Inside(name, "s3://bucket/") || scopename.Inside(name, url+"x/") {
				t.Errorf("%s is taken to be in another folder", name)
			}
			if got := scopename.Show("scope "+name, url); got != "scope "+url {
				t.Errorf("%s is shown as %s", name, got)
			}
		}
	}
	for _, name := range []string{"job-2", "s3fence/gen/mine", "s3fence/gen/bucket/ofgrl4sb-02"} {
		_, ofURL := scopename.Bucket(name)
		if _, n := scopename.Lineage(name); ofURL || n != 0 || scopename.Beside(name, "s3://other/") {
			t.Errorf("%s is taken for a URL's", name)
		}
	}
}
