package main

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/site"
)

func TestStoresThatMayHidePrefixes(t *testing.T) {
	for endpoint, want := range map[string]bool{site.AWS: false, site.Local: false, "minio:9000": true} {
		a := &jobHost{stores: new(stores), scopes: new(scopes)}
		a.configured.Bucket = func(context.Context, string) (site.Bucket, error) { return site.Bucket{Endpoint: endpoint}, nil }
		if got := a.mayBeHidden(t.Context(), "job", "s3://bucket/out/"); got != want {
			t.Errorf("%s: got %t, want %t", endpoint, got, want)
		}
	}
}
