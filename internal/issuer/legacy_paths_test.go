package issuer_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// The bucket's ETags are not MD5s, so the tombstones are also recognised by their bodies.
func TestConversionRemovesTombstonesWhoseKeysAreNoCleanPaths(t *testing.T) {
	keys := []string{"out/a//b", "out/./a", `out/a\b`, `out/a\..\b`}
	for _, exclusive := range []bool{false, true} {
		inMemSite(t, func(m *memSite) {
			m.buckets[one].UniqueETags = true
			old := m.oldTokens(1)[1]
			for _, key := range keys {
				putTombstone(m.T, m.buckets[one], key, old)
			}
			o := m.guard(one).Options()
			o.Profile = func(context.Context) (engine.Profile, error) {
				return engine.Profile{Pass: true, LimitedWrites: true, KeysArePaths: true}, nil
			}
			g := engine.New(m.buckets[one], &o)

			var err error
			if exclusive {
				ended := func(context.Context) error { return nil }
				_, err = issuer.InitExclusive(m.Context(), g, m.issuer(), m.scope, issuer.ExclusiveOptions{Owns: []string{out}, Confirm: ended})
			} else {
				_, err = issuer.InitShared(m.Context(), g, m.issuer(), m.scope, m.confirmed(out))
			}
			for _, key := range keys {
				if err != nil || m.has(one, key) {
					m.Errorf("exclusive %t: the tombstone of %s stays: %v", exclusive, key, err)
				}
			}
		})
	}
}
