package jobs

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/site"
)

func TestStoresThatMayHidePrefixes(t *testing.T) {
	for endpoint, want := range map[string]bool{site.AWS: false, site.Local: false, "minio:9000": true} {
		h := &Host{stores: new(cli.Stores), scopes: new(cli.Scopes)}
		h.stores.Site.Bucket = func(context.Context, string) (site.Bucket, error) { return site.Bucket{Endpoint: endpoint}, nil }
		if got := h.mayBeHidden(t.Context(), "job", "s3://bucket/out/"); got != want {
			t.Errorf("%s: got %t, want %t", endpoint, got, want)
		}
	}
}
