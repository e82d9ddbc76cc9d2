package localstack_test

import (
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/issuersuite"
	"github.com/s3fence/s3fence/internal/testhelp/storesuite"
	"github.com/s3fence/s3fence/localstack"
)

func openLocal(t *testing.T, dir string, opts *localstack.Options) *localstack.Local {
	t.Helper()
	l, err := localstack.Open(dir, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func TestStoreConformance(t *testing.T) {
	kinds := map[string]bool{"unique ETags": false, "MD5 ETags": true}
	if testing.Short() {
		delete(kinds, "MD5 ETags")
	}
	for name, md5 := range kinds {
		t.Run(name, func(t *testing.T) {
			l := openLocal(t, t.TempDir(), &localstack.Options{MD5ETags: md5})
			buckets := 0
			storesuite.Run(t, storesuite.Harness{
				Open: func(*testing.T) engine.Store {
					buckets++
					name := fmt.Sprintf("suite-%d", buckets)
					if md5 { // in one bucket, beside all others
						return storesuite.Below(front.Unseal(l.Store("suites")), name+"/")
					}
					return front.Unseal(l.Store(name))
				},
				UniqueETags:       !md5,
				SSE:               "aws:kms",
				ListsMetadata:     true,
				Limits:            true,
				ConditionalDelete: true,
				PageSize:          256,
				Brief:             testing.Short(),
			})
		})
	}
}

func TestIssuerConformance(t *testing.T) {
	dir := t.TempDir()
	issuersuite.Run(t, issuersuite.Harness{
		Open:      func(t *testing.T) issuersuite.Issuer { return openLocal(t, dir, nil) },
		MadeOnUse: true,
		Callers:   16, Each: 50, // each is on disk before it is returned
	})
}

func TestEventConformance(t *testing.T) {
	dir := t.TempDir()
	issuersuite.RunEvents(t, issuersuite.Harness{
		Open:      func(t *testing.T) issuersuite.Issuer { return openLocal(t, dir, nil) },
		MadeOnUse: true,
	})
}
