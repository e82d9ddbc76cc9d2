package scopename_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestShow(t *testing.T) {
	const plain, odd = "s3://b/site/", "s3://b/day 1/"
	for _, tt := range []struct{ url, known, message, want string }{
		{plain, "", "scope NAME is free", "scope URL is free"},
		{plain, "", "s3fence claim --scope NAME", "s3fence claim --scope NAME"},
		{plain, "", "token x1:0:NAME:1", "token x1:0:NAME:1"},
		{plain, "", "scope=NAME token=1", "scope=URL token=1"},
		{odd, odd, "scope=NAME token=1", `scope="URL" token=1`},
		{odd, "", "stale token 1 for FENCE: scope NAME is claimed", "stale token 1 for FENCE: scope NAME is claimed"},
		{odd, odd + "page", "stale token 1 for FENCE: scope NAME is claimed", "stale token 1 for URL: scope URL is claimed"},
		{plain, "", "FENCE: in scope NAME, requests", "URL: in scope URL, requests"},
		{plain, "", "claim FENCE: interrupted", "claim URL: interrupted"},
		// These are about the object, which the reader must find.
		{plain, "", "put FENCE: access denied", "put FENCE: access denied"},
		{plain, "FENCE", "corrupt record for FENCE", "corrupt record for FENCE"},
	} {
		for generation := 1; generation <= 2; generation++ {
			name := scopename.Nth(tt.url, generation)
			fill := strings.NewReplacer("NAME", name, "URL", tt.url, "FENCE", "s3://b/"+engine.ScopeFenceKey("", name)).Replace
			if got := scopename.Show(fill(tt.message), fill(tt.known)); got != fill(tt.want) {
				t.Errorf("%s\nwant %s", got, fill(tt.want))
			}
		}
	}
}
