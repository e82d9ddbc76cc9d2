// Package proven spares tests the half minute that the store test of a MinIO takes.
package proven

import (
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// At saves a passing profile for a bucket of m, as reached at the URL endpoint.
func At(t *testing.T, m *servers.Server, bucket, endpoint string) {
	t.Helper()
	g := engine.New(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
	tok, _, err := g.ProfileToken(t.Context(), "")
	if err == nil {
		_, err = g.SaveProfile(t.Context(), tok, "", engine.Profile{
			Endpoint: strings.TrimPrefix(endpoint, "http://"), Bucket: bucket, Probe: probe.Version, Pass: true, TimeLimited: true, LimitedWrites: true,
			Proven: time.Date(2026, 12, 2, 3, 4, 5, 0, time.UTC),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}
